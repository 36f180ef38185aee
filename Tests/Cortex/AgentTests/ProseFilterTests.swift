import TestSupport
import Testing

@testable import Agent

@Suite struct ProseFilterTests {
  private func disarmed(_ prose: String) -> String {
    var filter = ProseFilter()
    return filter.filter(prose)
  }

  @Test(arguments: [
    ("![a](//x/s) ![b][ref]", "! [a](//x/s) ! [b][ref]"),
    ("!<think></think>[a](x)", "! < think>< /think>[a](x)"),
    ("<img\nsrc=x> <svg/onload=x> <p style=x>", "< img\nsrc=x> < svg/onload=x> < p style=x>"),
    ("<video>//x/s</video>", "< video>//x/s< /video>"),
    (#"[!\[a\]](x) <details>"#, #"[! \[a\]](x) < details>"#),
    ("!*[* !<b>[ [!](a)[ !```a```[", "! *[* ! <b>[ [! ](a)[ ! ```a```["),
    (
      "!&#91; &#33;[ &#X0021 &ex*c*l; &[excl](a);",
      "! &#91; & #33;[ & #X0021 & ex*c*l; & [excl](a);"
    ),
    ("! [1][a](x) < [1]img", "! [ 1][a](x) < [ 1]img"),
    ("!\n[1, 2] [3][a](x)", "!\n[ 1, 2] [3][a](x)"),
    ("[1] mermaid", "[ 1] mermaid"),
    ("a ```html", #"a \`\`\`html"#),
    ("<div>\n<b; style=x>", "<div>\n< b; style=x>"),
    ("a <!--> <b; style=x> -->", "a <!--> < b; style=x> -->"),
    ("<https://x/style=a>", "< https://x/style=a>"),
    ("a <html><b; style=x></html>", "a < html><b; style=x>< /html>"),
    ("a <*table*> <{{user}}", "a < *table*> < {{user}}"),
    (#":::artifact{type="text/html"}"#, #"::: artifact{type="text/html"}"#),
  ])
  func whatCanLoadSomethingGetsASpace(text: String, expected: String) {
    #expect(disarmed(text) == expected)
  }

  @Test(arguments: [
    "[1]: https://example.org/plan", "[plan]: https://example.org/plan \"The plan\"",
    "https://example.org/s?q=a&%24top=5&page-size=2&[a]=1", "<https://example.org/?a=1&b=2>",
    "[Hello!](https://example.org) [**Go!**][1], [2024 report](x)",
    "Done! [1]\n[2] As it says [3], a[0]",
    "&amp; &nbsp; &#039; &#169; R&D a && b `&[u8]` `2>&1`",
    "**Done!** Yes!! No!; “Wow!” 🎉! a!1 !@ Hi!<br>",
    "#!/bin/sh\na != !b", "Hi! [a](x) Set<Int> <stdio.h> 1 < 2 <é x> Map<K, V>",
    "Use `<hook>`, `i<n`, x<y. and $a<b$; a << b",
    "<ann@example.org>", "文本[1]文本 {{user}} <!-- note -->",
    "`Vec<Vec<u8>>`, `List<ObjectId>` and `Set<TableRow>`",
    "`List<Object>`, `Vec<AudioFile>`, \\(a<b\\)",
    "[z](https://a.b/?a=1&exclude=b!&c)",
    "Use ``` or ~~~ to begin a block.", "> [!NOTE]",
  ])
  func whatLoadsNothingIsUnchanged(text: String) {
    #expect(disarmed(text) == text)
  }

  @Test(arguments: 0..<200 as Range<UInt64>)
  func reasoningHasNoFence(seed: UInt64) {
    var random = SeededRandom(seed: seed)
    let pieces = [
      "`", "``", "```", "~~~", "~", " ", "\r", "\n", "html", "swift", "<think></think>",
    ]
    let text = (0..<20).compactMap { _ in pieces.randomElement(using: &random) }.joined()
    let shown = ProseFilter.withoutBlocks(text).replacing("<think></think>", with: "")
    #expect(shown.firstMatch(of: /```|~~~/.matchingSemantics(.unicodeScalar))?.0 == nil, "\(text)")
  }

  @Test(arguments: 0..<200 as Range<UInt64>)
  func removingCitationsMakesNoMarkup(seed: UInt64) {
    var random = SeededRandom(seed: seed)
    let pieces = [
      "!", "[a]", "<", "<vi", "deo>", "`", "``", "~~~", "c", "ss", "[1]", "[1]", "[2, 3]", " ",
      "\n",
      "\u{A0}", "<think></think>",
    ]
    let text = (0..<100).compactMap { _ in pieces.randomElement(using: &random) }.joined()
    let shown = disarmed(text).replacing("<think></think>", with: "")
      .replacing(/\s*(\[\d+(,\s*\d+)*\])+/, with: "")
    #expect(shown.firstMatch(of: /!\[|<video|(```|~~~)\h*css\b/)?.0 == nil, "\(text)")
  }

  @Test(arguments: 0..<200 as Range<UInt64>)
  func removingDecorationMakesNoImage(seed: UInt64) {
    var random = SeededRandom(seed: seed)
    let removed = ["1\u{FE0F}\u{20E3}", "\u{1F34A}", "*", "_", "~", "`", "\\", "](x)"]
    let pieces = removed + ["<b>", "!", "!", "[", "&", "&", "#", "33", "excl", ";", " ", "="]
    let text = (0..<100).compactMap { _ in pieces.randomElement(using: &random) }.joined()
    let shown = removed.reduce(disarmed(text)) { $0.replacing($1, with: "") }
    #expect(shown.firstMatch(of: /!(<b>)*\[|&#33|&excl;/)?.0 == nil, "\(text)")
  }
}
