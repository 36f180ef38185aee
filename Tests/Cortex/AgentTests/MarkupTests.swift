import TestSupport
import Testing

@testable import Agent

@Suite struct MarkupTests {
  private static let cases = [
    ("![a](//x/s) ![b][ref]", "! [a](//x/s) ! [b][ref]"),
    ("!<think></think>[a](x)", "! <think></think>[a](x)"),
    ("<img\nsrc=x> <svg/onload=x> <p style=x>", "< img\nsrc=x> < svg/onload=x> < p style=x>"),
    ("<video>//x/s</video>", "< video>//x/s</video>"),
    ("<STYLE>@import 'x'</STYLE>", "< STYLE>@import 'x'</STYLE>"),
    ("<<think></think>p> a << b", "< <think></think>p> a << b"),
    (#"[!\[a\]](x) <details>"#, #"[! \[a\]](x) < details>"#),
    ("``<think></think>`css", "`` <think></think>`css"),
    (
      "Done! [1]\n[2] As it says [3], a[0] = [1, 2]",
      "Done! [ 1]\n[ 2] As it says [3], a[0] = [1, 2]"
    ),
    ("!*[* !*a* &#65; &amp; &a*b*;", "! *[* !*a* & #65; & amp; & a*b*;"),
    ("#!/bin/sh\na != !b && R&D, ?a=1&b_2=3!", "#!/bin/sh\na != !b && R&D, ?a=1&b_2=3!"),
    ("Hi! [a](x) Set<Int> <stdio.h> 1 < 2 <é x>", "Hi! [a](x) Set<Int> <stdio.h> 1 < 2 <é x>"),
  ]

  private func disarmed(_ prose: String) -> String {
    var hazards = FenceHazards()
    return prose.utf8.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
      .map { Markup.disarmed(hazards.read(prose: String(decoding: $0, as: UTF8.self))) }
      .joined(separator: "\n")
  }

  @Test(arguments: cases)
  func spacesAreInserted(text: String, expected: String) {
    #expect(Markup.disarmed(text) == expected)
  }

  @Test(arguments: 0..<300 as Range<UInt64>)
  func proseHasNoFence(seed: UInt64) {
    var random = SeededRandom(seed: seed)
    let pieces = [
      "`", "``", "```", "~~~", "~", " ", "\t", "\r", "\n", "\u{A0}", "html", "CSS", "svg", "swift",
      "text", "{", "<think></think>", String(repeating: " ", count: 70),
    ]
    let text = (0..<20).compactMap { _ in pieces.randomElement(using: &random) }.joined()
    let shown = disarmed(text).replacing("<think></think>", with: "")
    #expect(shown.firstMatch(of: /```|~~~/.matchingSemantics(.unicodeScalar))?.0 == nil, "\(text)")
  }

  @Test(arguments: 0..<300 as Range<UInt64>)
  func removingCitationsMakesNoMarkup(seed: UInt64) {
    var random = SeededRandom(seed: seed)
    let pieces = [
      "!", "[a]", "<", "<vi", "deo>", "`", "``", "~~~", "c", "ss", "[1]", "[1]", "[2, 3]", " ",
      "\n",
      "\u{A0}", "<think></think>",
    ]
    let text = (0..<200).compactMap { _ in pieces.randomElement(using: &random) }.joined()
    let shown = disarmed(text).replacing("<think></think>", with: "")
      .replacing(/\s*(\[\d+(,\s*\d+)*\])+/, with: "")
    #expect(shown.firstMatch(of: /!\[|<video|(```|~~~)\h*(css|ss)/)?.0 == nil, "\(text)")
  }

  @Test(arguments: 0..<300 as Range<UInt64>)
  func removingDecorationMakesNoImageOrEntity(seed: UInt64) {
    var random = SeededRandom(seed: seed)
    let removed = ["1\u{FE0F}\u{20E3}", "\u{1F34A}", "*", "_", "~", "`", "\\", "<b>", "</b>"]
    let pieces = removed + ["!", "!", "[", "&", "&", "#", "65", "amp", ";", " ", "="]
    let text = (0..<200).compactMap { _ in pieces.randomElement(using: &random) }.joined()
    let shown = removed.reduce(disarmed(text)) { $0.replacing($1, with: "") }
    #expect(shown.firstMatch(of: /!\[|&#|&\w+;/)?.0 == nil, "\(text)")
  }
}
