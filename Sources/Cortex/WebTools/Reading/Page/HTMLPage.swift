/// A page of HTML as text; see ``ReadablePage``.
struct HTMLPage {
  let title: String
  let text: String
  let remarks: [String]

  /// - Parameter page: in UTF-8.
  init(_ page: [UInt8], isXML: Bool, at address: WebAddress, _ options: ReadablePage.Options) {
    let survey = PageWalk.run(page, isXML: isXML, PageSurvey(page))
    let scope = options.prefersMainPart ? survey.scope : .everything
    let writer = PageWalk.run(
      page, isXML: isXML,
      PageWriter(page, survey, scope, at: address, limit: options.maximumBytes))
    title = survey.title
    text = writer.lines.text
    var remarks: [String] = []
    if writer.lines.isFull {
      let rest = max(1, survey.bytes(in: scope) - writer.read)
      remarks.append("Cut: about \(rest) more bytes of text follow.")
    }
    if scope != .everything, survey.bytes(in: .everything) > survey.bytes(in: scope) {
      remarks.append("Left out: what is around the page's main part, such as menus and footers.")
    }
    if text.isEmpty {
      remarks.append(
        survey.hasScripts
          ? "The page has no text without its scripts, which were not run."
          : "The page has no text.")
    }
    self.remarks = remarks
  }
}
