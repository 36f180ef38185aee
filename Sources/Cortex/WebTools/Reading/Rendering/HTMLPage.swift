/// An HTML page converted to text for the model. `notes` tell the model what was omitted.
struct HTMLPage {
  let title: String
  let text: String
  let notes: [String]
  /// The byte offset in `text` of the element that the URL's fragment names.
  let section: Int?

  /// `page` is UTF-8.
  init(_ page: [UInt8], isXML: Bool, at address: WebAddress, _ options: ReadablePage.Options) {
    let analysis = PageWalker.run(page, isXML: isXML, PageAnalysis(page))
    // GitHub and other Markdown renderers add a prefix to the IDs in user content.
    let anchors = options.fragment.map {
      [$0, TextAnchor.decoded($0), "user-content-" + TextAnchor.decoded($0)]
    }
    func write(_ scope: PageScope) -> PageWriter {
      let writer = PageWriter(
        page, analysis, scope, at: address, limit: options.maximumBytes, anchors: Set(anchors ?? [])
      )
      return PageWalker.run(page, isXML: isXML, writer)
    }
    var scope = options.prefersMainContent ? analysis.scope : .everything
    var writer = write(scope)
    if anchors != nil, writer.anchorOffset == nil, scope != .everything {
      let whole = write(.everything)
      if whole.anchorOffset != nil { (scope, writer) = (.everything, whole) }
    }
    section = writer.anchorOffset.map(writer.lines.lineStart)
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
