import JSON
import TestSupport
import Testing

@testable import Agent

@Suite struct EmbedFilterTests {
  private static let image = "![a](//x/s)"
  private static let notice = "\n\n" + EmbedFilter.notice
  private static let lines = [
    #"<a href="/x"><img src=//x/s></a>"#, #"print("Hello!\n") # \#(image)"#, "a &amp;&& b[1]: `c`",
    "", "  \t é ◁", "<script>if (a<b) {}</script>", "<!-- --> </pre>", "a [1, 2]",
    "List<ReasonCode>",
    "~~ :::", "> quoted", "- item", "if a[0]: b", "cat <<EOF",
  ]
  private static let prose = [
    "", "Use `a`, **b!** and [c](d):\n", "$x$ R&D\n\n", "$$\nx\n$$\n", "an odd `\n",
    "| a |\n| - |\n",
    "`-> list[int]:`\n\n", "a\n[1] Smith\n\n", "[a]: https://a.b \"A\"\n\n", "1. Run\n",
    "- a\n  - b\n",
  ]

  private func filter(_ text: String, after earlier: String = "") -> String {
    var filter = EmbedFilter(after: earlier)
    return filter.add(text) + filter.finish()
  }

  private func expectForEachSplit(of text: String, _ expected: String) {
    for split in text.indices {
      var filter = EmbedFilter()
      let start = filter.add(String(text[..<split])) + filter.add(String(text[split...]))
      #expect(start + filter.finish() == expected)
    }
  }

  @Test(arguments: [
    "1. Run\n   ```sh\n   cat <<EOF\n     <p a=b>\n   ```\n", "~~~python x\n``\n~~~\n",
    "- ```\n  a\n  ```\n", "> ```\n> a\n> ```\n", "See:\n\n    a\n\n    b\n\nc",
    "1. a\n\n\t```py\n\tx\n\t```\n", "- a\n  - b\n    ```\n    c\n    ```\n    d\n- e",
    "a\r\n```sh\r\n<p a=b>\r\n```\r\n", "$$a$$\n```\necho $$\n```\n", "```promql\nup\n```",
    "```\n[1] TRUE\n```\n", "```xml\n<a b=\"c\"/>\n```\n", "a\n```yaml\n---\nb: c\n```\n",
    "```mermaid\nflowchart LR\n  a[A<br>B] --> b & c\n```\n",
    "```\na\n```\n\n[1]: https://example.org",
  ])
  func whatLoadsNothingIsUnchangedWhereverChunksEnd(text: String) {
    expectForEachSplit(of: text, text)
  }

  @Test(arguments: [
    ("Hi \(image)\n```HTML\n<p a=b>\n```\nBye", "Hi ! [a](//x/s)\n```text\n<p a=b>\n```\nBye"),
    ("- a\n  ```js\n  b\n  ```\n", "- a\n  ```text\n  b\n  ```\n"),
    ("```\n[1] js\n```\n", "```text\n[1] js\n```\n"),
    ("~~~python x\n``\n", "```python\n``\n```\n"),
    ("- ```\n  <p a=b>\n  ```\n", "-\n\n```\n<p a=b>\n```\n"),
    ("> ```\n> a\n\(image)", "```\na\n```\n! [a](//x/s)"),
    ("See:\n\n    <p a=b>\n\n    b\n\nc", "See:\n\n```\n<p a=b>\n\nb\n```\nc"),
    ("a\n```\n---\n<p a=b>\n```\n", "a\n\n```\n---\n<p a=b>\n```\n"),
    ("- a\n  ```\n  b\r<p a=b>\n  ```\n", "- a\n\n```\nb\r<p a=b>\n```\n"),
    (
      "> -   ```\n>     <p a=b>\n>     ```\n>     a\n>       # b\n>       c",
      "> -\n\n```\n<p a=b>\n```\n> a\n>   # b\n>   c"
    ),
    ("````\n```\n<p a=b>\n````\n", "````\n```\n<p a=b>\n```````\n"),
    (
      "```mermaid\nflowchart LR\n  a@{ img: b }\n```\n",
      "```text\nflowchart LR\n  a@{ img: b }\n```\n"
    ),
    ("```xml\n<svg/>\n```\n", "```text\n<svg/>\n```\n"),
    ("```other\n//x/s\n```\n", "```text\n//x/s\n```\n"),
    ("a\n```\n<p a=b>\n```\nb\n---", "a\n```\n<p a=b>\n```\nb\n\n---"),
    ("a\n```\n<p a=b>\n```\n```\n=\n```\n", "a\n```\n<p a=b>\n```\n\n```\n=\n```\n"),
    ("a\n```\n<p a=b>\n```\nb\n\n[1] c\n--[2]", "a\n```\n<p a=b>\n```\nb\n\n[1] c\n\n--[2]"),
    ("a <think> \0", "a < think> \u{FFFD}"),
  ])
  func eachChangeComesWithANoticeWhereverChunksEnd(text: String, expected: String) {
    expectForEachSplit(of: text, expected + Self.notice)
  }

  @Test(arguments: 0..<200 as Range<UInt64>)
  func answersWithOrdinaryBlocksAreUnchanged(seed: UInt64) throws {
    var random = SeededRandom(seed: seed)
    var answer = ""
    for _ in 0..<3 {
      let lines = (0..<4).compactMap { _ in Self.lines.randomElement(using: &random) }
      let fence = try #require(["```", "````"].randomElement(using: &random))
      let prefix = try #require(["", "   "].randomElement(using: &random))
      answer += try #require(Self.prose.randomElement(using: &random))
      answer += ([fence + "sh"] + lines + [fence]).map { "\(prefix)\($0)\n" }.joined()
    }
    #expect(filter(answer) == answer)
  }

  @Test(arguments: [
    ("$$ a", "$$"), (#"\[ a"#, #"\]"#), (#"\begin{equation}"#, #"\end{equation}"#),
    (":::note", ":::"), ("[open", "a]: b"), ("$ [1]$", "$$"), ("[a b[1]", "a]: b"),
    ("a [1 $[2]$", "$[3,\n4#a]$"), ("[a]: b \"c", "\""), ("<!--", "-->"), ("<pre>", "</pre>"),
    ("a ``` b", ""), ("```\n```\n[1]: a", ""), ("</DIV", ">"), ("[a]:", ""), ("[a]: b\n(c\n", ")"),
    ("[a]: b\n\n[1] \"c\n", "\""), ("- [x] <div>", ""),
    (#"\end{equation}<div>"#, ""), ("~~~\n```\n~~~", ""),
  ])
  func codeThatAFrontEndCouldTakeForProseIsFilteredAsProse(prose: String, code: String) {
    let block = "```\n\(code)\n\(Self.image)\n```\n"
    #expect(!filter("\(prose)\n" + block).contains("!["))
    #expect(!filter(block, after: prose).contains("!["))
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
    // A last fence without a partner removes nothing.
    let shown = pieces.indices.filter { $0.isMultiple(of: 2) || $0 == pieces.count - 1 }
    #expect(!shown.map { pieces[$0] }.joined().contains("!["))
    #expect(!stride(from: 1, to: pieces.count, by: 2).contains { pieces[$0].hasPrefix("html\n") })
  }

  @Test(arguments: ["`\u{1F34A}``", "`1\u{FE0F}\u{20E3}``", "a\n` [1]``", "[1]`"])
  func codeFromWhichThePageWouldMakeAFenceIsChangedAndSaysSo(code: String) {
    #expect(filter("```\n\(code)\n\(Self.image)\n```\n").hasSuffix(Self.notice))
  }

  @Test func onlyTheTagsThatTakeEffectInABlockAreChangedThere() {
    let output = filter("```\n<DETAILS a></think><p a><|begin_of_x ◁think\n```\n")
    #expect(output == "```\n< DETAILS a>< /think><p a>< |begin_of_x ◁ think\n```\n" + Self.notice)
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
