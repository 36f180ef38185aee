import JSON
import TestSupport
import Testing

@testable import Agent

@Suite struct EmbedFilterTests {
  private static let image = "![a](//x/s)"
  private static let lines = [
    #"<a href="/x"><img src=//x/s></a>"#, #"print("Hello!\n") # \#(image)"#, "a &amp;&& b[1]: `c`",
    "", "  \t é ◁",
    "<script>if (a<b) {}</script>", "<!-- $$ \\] --> </pre>", "[1, 2]", "List<ReasonCode>",
    "~~ :::", "> quoted",
    "- item",
  ]

  private func filter(_ text: String, after earlier: String = "") -> String {
    var filter = EmbedFilter(after: earlier)
    return filter.add(text) + filter.finish()
  }

  @Test(arguments: [
    ("Hi \(image)\n```HTML\n<p a>\n```\nBye", "Hi ! [a](//x/s)\n\n```text\n<p a>\n```\nBye"),
    ("~~~python x\n``\n", "```python\n``\n```\n"),
    ("1. Run\n   ```sh\n   a\n     b\n   ```\n", "1. Run\n\n```sh\na\n  b\n```\n"),
    ("- ```\n  a\n  ```\n", "-\n\n```\na\n```\n"),
    ("> ```\n> a\n\(image)", "```\na\n```\n! [a](//x/s)"),
    ("See:\n\n    <p a>\n\n    b\n\nc", "See:\n\n```\n<p a>\n\nb\n```\nc"),
    ("- a\n\n    b\n", "- a\n\n    b\n"),
    ("````markdown\n```sh\nls\n```\n````\n", "````markdown\n```sh\nls\n```\n````\n"),
    ("<b>a</b> <think> <\0b c> </DIV\n", "<b>a</b> < think> <\u{FFFD}b c> < /DIV\n"),
    ("<!-- <? <PRE> [a]: b", "< ! -- < ? < PRE> [a] : b"),
  ])
  func theResultDoesNotDependOnWhereChunksEnd(text: String, expected: String) {
    for split in text.indices {
      var filter = EmbedFilter()
      let start = filter.add(String(text[..<split])) + filter.add(String(text[split...]))
      #expect(start + filter.finish() == expected)
    }
  }

  @Test(arguments: 0..<300 as Range<UInt64>)
  func theContentOfEveryBlockIsUnchanged(seed: UInt64) throws {
    var random = SeededRandom(seed: seed)
    var answer = ""
    var blocks: [String] = []
    for _ in 0..<4 {
      let lines = (0..<5).compactMap { _ in Self.lines.randomElement(using: &random) }
      let fence = try #require(["```", "````", "~~~"].randomElement(using: &random))
      let prefix = try #require(["", "  ", "> "].randomElement(using: &random))
      answer += try #require(
        ["", "Use `a`, **b!** and [c](d):\n", "\(Self.image) $x$\n\n"].randomElement(using: &random)
      )
      answer += ([fence + "html"] + lines + [fence]).map { "\(prefix)\($0)\n" }.joined()
      blocks.append(lines.map { $0 + "\n" }.joined())
    }
    let parts = filter(answer).split(separator: /```(text)?\n/, omittingEmptySubsequences: false)
    #expect(stride(from: 1, to: parts.count, by: 2).map { String(parts[$0]) } == blocks)
    #expect(!stride(from: 0, to: parts.count, by: 2).contains { parts[$0].contains("![") })
  }

  @Test(arguments: [
    ("$$ a", "$$"), (#"\[ a"#, #"\]"#), (#"\begin{equation}"#, #"\end{equation}"#),
    (":::note", ":::"),
    ("[open", "a]: b"), ("an odd `", "[1]"), ("a ``` b", ""), ("", "a ```"), ("", "`\u{1F34A}``"),
    ("", "`1\u{FE0F}\u{20E3}``"), ("$ [1]$", "$$"), ("[a b[1]", "a]: b"),
  ])
  func codeThatAParserCouldTakeForProseLoadsNothingAndSaysSo(prose: String, code: String) {
    let block = "````\n\(code)\n\(Self.image)\n````\n"
    for output in [filter("\(prose)\n" + block), filter(block, after: prose)] {
      #expect(!output.contains("!["))
      #expect(output.contains("were inserted into the code"))
    }
    #expect(!filter("\(prose)\n````\n\(code)\n````\n```\n\(Self.image)\n```").contains("!["))
  }

  @Test func onlyTheTagsThatTakeEffectInABlockAreChangedThere() {
    let output = filter("```\n<DETAILS a></think><p a><|begin_of_x ◁think\n```\n")
    #expect(
      output.hasPrefix("```\n< DETAILS a>< /think><p a>< |begin_of_x ◁ think\n```\n\n> Spaces"))
  }

  @Test(arguments: ["Use `2>&1`.", "```\n`\0`\n```"])
  func noCodeIsChangedInSilence(text: String) {
    #expect(filter(text).contains("were inserted into the code"))
  }

  @Test func afterAnUnfinishedBlockNoFenceIsTrusted() {
    #expect(!filter("```\n\(Self.image)\n```", after: "```\na").contains("!["))
    #expect(filter("```\n\(Self.image)\n```", after: "```\na\n```\n").contains("!["))
  }

  @Test(arguments: 0..<100 as Range<UInt64>)
  func jsonKeepsItsValues(seed: UInt64) throws {
    var random = SeededRandom(seed: seed)
    let value = JSONValue.array(
      (0..<5).compactMap { _ in Self.lines.randomElement(using: &random) }.map { .string($0) })
    let escaped = EmbedFilter.escaping(json: String(decoding: value.encoded, as: UTF8.self))
    #expect(try JSONValue(parsing: escaped) == value)
    #expect(!escaped.contains { "<!&`~".contains($0) })
  }

  @Test func aCompleteLineIsNotHeldBack() {
    var filter = EmbedFilter()
    #expect(filter.add("one\ntw") == "one\n")
    #expect(filter.finish() == "tw")
  }
}
