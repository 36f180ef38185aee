import Testing

@testable import Agent

@Suite struct EmbedFilterTests {
  private static let cases = [
    ("![a](//x/s) ![b][ref]", "! [a](//x/s) ! [b][ref]"),
    ("!<think></think>[a](x)", "! <think></think>[a](x)"),
    ("<img\nsrc=x> <svg/onload=x> <p style=x>", "< img\nsrc=x> < svg/onload=x> < p style=x>"),
    ("<video>//x/s</video>", "< video>//x/s</video>"),
    ("<STYLE>@import 'x'</STYLE>", "< STYLE>@import 'x'</STYLE>"),
    ("``` Mermaid\na\n```\n~~~vega-lite", "```text  Mermaid\na\n```\n~~~text vega-lite"),
    ("Hi! [a](x) Set<Int> <stdio.h> 1 < 2 <é x>", "Hi! [a](x) Set<Int> <stdio.h> 1 < 2 <é x>"),
  ]

  @Test(arguments: cases)
  func theResultDoesNotDependOnWhereChunksEnd(text: String, expected: String) {
    for split in text.indices {
      var filter = EmbedFilter()
      let start = filter.add(String(text[..<split])) + filter.add(String(text[split...]))
      #expect(start + filter.finish() == expected)
    }
  }

  @Test func aCompleteLineIsNotHeldBack() {
    var filter = EmbedFilter()
    #expect(filter.add("one\ntw") == "one\n")
    #expect(filter.finish() == "tw")
  }
}
