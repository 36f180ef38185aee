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
    "- item", "$$", "\\]", ":::", "\\end{equation}", "if a[0]: b", "[1] TRUE",
  ]
  private static let prose = [
    "", "Use `a`, **b!** and [c](d):\n", "\(image) $x$\n\n", "$$\nx\n$$\n",
    "So $$a^{2}$$ and \\[\nb\n\\]\n",
    "\\begin{equation}\n", ":::note\n", "[open\n", "an odd `\n", "a ``` b ~~~\n", "| a |\n| - |\n",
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
    ("- a\n\n      <p a>\n", "- a\n\n```\n<p a>\n```\n"),
    ("1. a\n\n\t```py\n\tx\n\t```\n", "1. a\n\n```py\nx\n```\n"),
    ("1.  a\n\n\tb\n\n        x", "1.  a\n\n\tb\n\n```\nx\n```\n"),
    ("> 10. a\n>\n>     ```\n>     x\n>     ```\n", "> 10. a\n>\n\n```\nx\n```\n"),
    (
      "> -   ```\n>     x\n>     ```\n>     a\n>       # b\n>       c",
      "> -\n\n```\nx\n```\n> a\n>   # b\n>   c"
    ),
    ("- - ```\n    x\n- b\n", "- -\n\n```\nx\n```\n- b\n"),
    (" ```\n x\n    ```\n ```\n", "````\nx\n   ```\n```````\n"),
    ("a\n---\n    a<b c", "a\n---\n\n```\na<b c\n```\n"),
    ("<{{User}} {{ name }}", "<{ {User}} {{ name }}"),
    ("# A\n    <p a>\n", "# A\n\n```\n<p a>\n```\n"),
    (">     <p a>\n", "```\n<p a>\n```\n"),
    ("- a\n  - b\n    ```\n    c\n    ```\n    d\n- e", "- a\n  - b\n\n```\nc\n```\nd\n- e"),
    ("**Done!** `&str`, `2>&1`", "**Done!** `&str`, `2>&1`"),
    ("````\n```\n````\n", "````\n```\n```````\n"),
    ("$$a$$\n```\necho $$\n```\n", "$$a$$\n\n[//]: # \"\n$$\n\"\n\n```\necho $$\n```\n"),
    ("<b>a</b> <think> <\0b c> </DIV\n", "<b>a</b> < think> <\u{FFFD}b c> < /DIV\n"),
    ("<!-- <? <PRE> [a]: b", "< !-- < ? < PRE> [a] : b"),
    ("a ~~~ b", #"a \~\~\~ b"#),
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
      answer += try #require(Self.prose.randomElement(using: &random))
      answer += ([fence + "html"] + lines + [fence]).map { "\(prefix)\($0)\n" }.joined()
      blocks.append(lines.map { $0 + "\n" }.joined())
    }
    let parts = filter(answer).split(separator: /```(text)?\n/, omittingEmptySubsequences: false)
    #expect(stride(from: 1, to: parts.count, by: 2).map { String(parts[$0]) } == blocks)
    #expect(!stride(from: 0, to: parts.count, by: 2).contains { parts[$0].contains("![") })
  }

  @Test(arguments: [
    ("$$ a", "$$"), (#"\[ a"#, #"\]"#), (#"\begin{equation}"#, #"\end{equation}"#),
    (":::note", ":::"), ("[open", "a]: b"), ("$ [1]$", "$$"), ("[a b[1]", "a]: b"),
    ("a [1 $[2]$", "$[3,\n4#a]$"),
  ])
  func whatProseHasBegunEndsBeforeABlockThatWouldEndIt(prose: String, code: String) {
    let block = "```\n\(code)\n\(Self.image)\n```\n"
    for output in [filter("\(prose)\n" + block), filter(block, after: prose)] {
      #expect(output.contains("[//]: # \""))
      #expect(output.hasSuffix("\n\"\n\n" + block))
    }
    #expect(!filter("\(prose)\n```\nx\n```\n").contains("[//]"))
  }

  @Test func aNestedBlockIsUnchangedUnlessItHasAnImage() {
    let block = #"""
      ````markdown
      \#(Self.image)
      ```html
      <!-- a --><a href="/x?a=1&b=2">&lt;print("Hello!\n")</a>
      ```
      ````

      """#
    #expect(filter(block + "\n" + block) == block + "\n" + block)
  }

  /// Notifications render what is left without the pairs of three backticks, and previews run what is in them.
  @Test(arguments: 0..<300 as Range<UInt64>)
  func pairingAnyThreeBackticksFindsNoImageAndNoPreview(seed: UInt64) {
    var random = SeededRandom(seed: seed)
    let parts = [
      "```", "``", "`", "\n", "\n", "\n~~~~\n", "html\n", "!", "[a](b)", Self.image, "🍊",
    ]
    let answer = (0..<30).compactMap { _ in parts.randomElement(using: &random) }.joined()
    let pieces = filter(answer).replacing("🍊", with: "").split(
      separator: "```", omittingEmptySubsequences: false)
    #expect(!pieces.count.isMultiple(of: 2))
    #expect(!stride(from: 0, to: pieces.count, by: 2).map { pieces[$0] }.joined().contains("!["))
    #expect(!stride(from: 1, to: pieces.count, by: 2).contains { pieces[$0].hasPrefix("html\n") })
  }

  @Test(arguments: ["`\u{1F34A}``", "`1\u{FE0F}\u{20E3}``", "a\n` [1]``", "[1]`"])
  func codeFromWhichThePageWouldMakeAFenceIsChangedAndSaysSo(code: String) {
    #expect(filter("```\n\(code)\n```\n").contains("were inserted into the code"))
  }

  @Test func onlyTheTagsThatTakeEffectInABlockAreChangedThere() {
    let output = filter("```\n<DETAILS a></think><p a><|begin_of_x ◁think\n```\n")
    #expect(
      output.hasPrefix("```\n< DETAILS a>< /think><p a>< |begin_of_x ◁ think\n```\n\n> Spaces"))
  }

  @Test(arguments: ["Use `Map<K, V>`.", "```\n`\0`\n```"])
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
