import Core

/// The text, headings and links of an HTML page, for when no browser is available.
///
/// It reads the tags in one pass and builds no tree, so it does not know which elements are hidden.
struct HTMLPage {
  private static let maximumTitleBytes = 400
  /// The elements that have lines of their own, with the text that starts the first line.
  private static let blocks = [
    "h1": "# ", "h2": "## ", "h3": "### ", "h4": "#### ", "h5": "##### ", "h6": "###### ",
    "li": "- ", "p": "", "div": "", "br": "", "hr": "", "pre": "", "blockquote": "", "ul": "",
    "ol": "", "dt": "", "dd": "", "table": "", "tr": "", "section": "", "article": "", "main": "",
    "nav": "", "header": "", "footer": "", "aside": "", "summary": "", "figcaption": "",
    "option": "", "button": "",
  ]

  private(set) var title = ""
  /// The text in UTF-8. Reading stops after the token that takes it over the size limit.
  private(set) var text: [UInt8] = []
  /// The byte offset in `text` of the element that the URL's fragment names.
  private(set) var section: Int?

  private let sectionNames: [String]
  private var isAtSection = false
  private var isPreformatted = false
  private var links: LinkResolver
  /// The target of the current link.
  private var link: String?
  private var linkHasText = false
  // These are written only when text follows, so that empty elements leave nothing behind.
  private var separator = ""
  private var linePrefix = ""

  /// `html` is UTF-8.
  init(_ html: [UInt8], at address: WebAddress, _ options: ReadablePage.Options) {
    sectionNames = options.fragment.map(TextAnchor.elementNames) ?? []
    links = LinkResolver(address)
    var tokenizer = HTMLTokenizer(html[...])
    while text.count <= options.maximumBytes, let token = tokenizer.next() {
      switch token {
      case .text(let content): write(content)
      case .start(let name, let attributes): start(name, attributes)
      case .end(let name): end(name)
      case .title(let content) where title.isEmpty:
        title = String(content.prefix(bytes: Self.maximumTitleBytes)).collapsingWhitespace
      case .title, .skipped: break
      }
    }
    endLink()
  }

  private mutating func start(_ name: String, _ attributes: [String: String]) {
    let names = [attributes["id"], name == "a" ? attributes["name"] : nil]
    if sectionNames.contains(where: { names.contains($0) }) { isAtSection = true }
    if let prefix = Self.blocks[name] {
      separator = "\n"
      if !prefix.isEmpty { linePrefix = prefix }
    }
    switch name {
    case "a":
      endLink()
      if let reference = attributes["href"] { link = links.target(of: reference) }
    case "base": links.setBase(attributes["href"])
    case "img": write(" \(attributes["alt"] ?? "") ")
    case "td", "th": write(" | ")
    case "sup": write("^")
    case "pre": isPreformatted = true
    default: break
    }
  }

  private mutating func end(_ name: String) {
    if name == "a" { endLink() }
    if name == "pre" { isPreformatted = false }
    if Self.blocks[name] != nil {
      separator = "\n"
      linePrefix = ""
    }
  }

  private mutating func endLink() {
    if let link, linkHasText { text += "](\(link))".utf8 }
    link = nil
    linkHasText = false
  }

  private mutating func write(_ content: String) {
    for byte in content.utf8 {
      if isPreformatted || !byte.isHTMLSpace {
        writePendingMarkup()
        text.append(byte)
      } else if separator.isEmpty {
        separator = " "
      }
    }
  }

  private mutating func writePendingMarkup() {
    if !separator.isEmpty {
      if !text.isEmpty { text += separator.utf8 }
      text += linePrefix.utf8
      separator = ""
      linePrefix = ""
    }
    if link != nil, !linkHasText {
      text += "[".utf8
      linkHasText = true
    }
    if isAtSection, section == nil { section = TextAnchor.lineStart(at: text.count, in: text) }
  }
}
