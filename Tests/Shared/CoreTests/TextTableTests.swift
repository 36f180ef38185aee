import Core
import Testing

@Suite struct TextTableTests {
  @Test func wideLettersAndMarksKeepTheColumnsAligned() {
    #expect(
      TextTable.text([["A", "B"], ["日本", "x"], ["e\u{301}", "x"], ["👩‍👩‍👧", "x"], ["한글ｱ", "x"]]) == """
        A       B
        日本    x
        e\u{301}       x
        👩‍👩‍👧      x
        한글ｱ   x

        """)
  }

  /// Keys come from Pod annotations and are untrusted.
  @Test func keyCannotInjectEscapeSequences() {
    let text = TextTable.text([["A"], ["\u{1B}[2J\r\n\u{9B}1A"]])
    #expect(text == "A\n\u{FFFD}[2J\u{FFFD}\u{FFFD}\u{FFFD}1A\n")
  }

  @Test func colorsDoNotAffectAlignment() {
    let rows = [["KEY", "POD"], ["a/b", "p (starting)"], ["a/c", "(free)"]]
    let text = TextTable.text(rows, .init(isColored: true))
    #expect(text.contains("a/b   p \u{1B}[33m(starting)\u{1B}[0m\n"))
    let plain = text.replacing(#/\x1B\[\d+m/#, with: "")
    #expect(plain == TextTable.text(rows))
  }
}
