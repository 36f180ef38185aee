import Core

/// A code block as it is written into an answer: between fences that no line of it can close, and with a language
/// that front ends only display.
///
/// Its content is unchanged, apart from what Open WebUI 0.12 acts on even there. That is ``PageEdits/tags``, and what
/// its notifications and previews find when they pair any three backticks, and so those of a nested fence too.
struct FencedCode {
  /// The block with its fences and a final line feed.
  let text: String
  /// Whether the content differs from the model's.
  let isChanged: Bool
  /// The model's language, or one that no front end previews.
  let label: String
  /// Whether the block begins and ends with the fence that was asked for.
  let hasGivenFence: Bool

  /// - Parameter backticks: The length of the fence, unless the code needs a longer one.
  init(_ original: String, language: String, backticks: Int = 3) {
    var code = Markup.separating(PageEdits.tags, in: Markup.withoutNulls(original))
    // The page joins the first line to the fence's when it removes a citation at the start.
    let joined = PageEdits.withoutCitations("\n" + code).utf8.prefix { $0 != UInt8(ascii: "\n") }
    let fences = PageEdits.variants(of: code).map { Markup.fences(of: "`", in: $0) }
    if joined.contains(UInt8(ascii: "`")) {
      code = Markup.separating((0...9).map { ("[", "\($0)") }, in: code)
    }
    if Set(fences).count > 1 { code = Markup.separating([("`", "")], in: code) }
    let longest = Markup.fences(of: "`", in: code).max() ?? 0
    let fence = String(repeating: "`", count: max(backticks, longest + 1))
    let joinedLabel = Array((language + String(Substring(joined))).unicodeScalars)
    let joinsPreview = !joined.isEmpty && CodeLanguage.beginsWithPreviewed(joinedLabel[...])
    label =
      CodeLanguage.isHarmless(language, for: code) && !joinsPreview
      ? language : CodeLanguage.neutral
    let start = fence + label + "\n"

    // Every second piece lies within a pair, and its first line is taken for a language. The others are taken for prose.
    let pieces = Array((start + code).utf8).split(
      separator: Array("```".utf8), omittingEmptySubsequences: false)
    let written = pieces.enumerated().map { index, piece in
      let text = String(decoding: piece, as: UTF8.self)
      guard index.isMultiple(of: 2) else { return Self.isPreviewed(text) ? "text " + text : text }
      return Markup.withoutImages(text)
    }.joined(separator: "```")
    let leavesPairOpen = (pieces.count + fence.count / 3).isMultiple(of: 2)
    text = written + fence + (leavesPairOpen ? "```\n" : "\n")
    hasGivenFence = fence.count == backticks && !leavesPairOpen
    isChanged = !written.utf8.elementsEqual((start + original).utf8)
  }

  private static func isPreviewed(_ block: String) -> Bool {
    PageEdits.variants(of: block).contains { text in
      let line = text.unicodeScalars.prefix { $0 != "\n" }.filter { $0.isASCII && $0 > " " }
      return ["html", "css", "js", "javascript"].contains(String(line).lowercased())
    }
  }
}
