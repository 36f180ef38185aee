/// An HTML page converted to text for the model. `notes` tell the model what was omitted.
struct HTMLPage {
  let title: String
  let text: String
  let notes: [String]

  /// `page` is UTF-8.
  init(_ page: [UInt8], isXML: Bool, at address: WebAddress, _ options: ReadablePage.Options) {
    let analysis = PageWalker.run(page, isXML: isXML, PageAnalysis(page))
    let scope = options.prefersMainContent ? analysis.scope : .everything
    let writer = PageWalker.run(
      page, isXML: isXML,
      PageWriter(page, analysis, scope, at: address, limit: options.maximumBytes))
    title = analysis.title
    text = writer.lines.text
    var notes: [String] = []
    if writer.lines.isFull {
      let rest = max(1, analysis.bytes(in: scope) - writer.consumedBytes)
      notes.append("Cut: about \(rest) more bytes of text follow.")
    }
    if scope != .everything, analysis.bytes(in: .everything) > analysis.bytes(in: scope) {
      notes.append("Left out: what is around the page's main part, such as menus and footers.")
    }
    if text.isEmpty {
      notes.append(
        analysis.hasScripts
          ? "The page has no text without its scripts, which were not run."
          : "The page has no text.")
    }
    self.notes = notes
  }
}
