/// The text of a document's pages, with their numbers if there are several.
enum PDFPages {
  /// - Parameter output: of `pdftotext`, which ends each page with a form feed.
  static func text(_ output: [UInt8]) -> String {
    var pages = output.split(separator: 0x0c, omittingEmptySubsequences: false)
    if pages.last?.allSatisfy(\.isHTMLSpace) == true { pages.removeLast() }
    var text = ""
    for (index, page) in pages.enumerated() {
      if pages.count > 1 { text += "\(text.isEmpty ? "" : "\n")[page \(index + 1)]\n" }
      var isBlank = true
      for line in String(decoding: page, as: UTF8.self).split(
        omittingEmptySubsequences: false, whereSeparator: \.isNewline)
      {
        let isEmpty = line.allSatisfy(\.isWhitespace)
        if !isEmpty { text += "\(line)\n" } else if !isBlank { text += "\n" }
        isBlank = isEmpty
      }
      while text.hasSuffix("\n\n") { text.removeLast() }
    }
    while text.last == "\n" { text.removeLast() }
    return text
  }
}
