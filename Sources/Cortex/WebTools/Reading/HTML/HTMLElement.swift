/// The attributes that are read; `data` stands for the name of none.
enum HTMLAttribute: String {
  case alt, alttext, charset, checked, `class`, content, disabled, hidden, href, id, label, name,
    open
  case placeholder, readonly, required, role, selected, src, start, style, title, type, value
  case ariaHidden = "aria-hidden"
  case ariaLabel = "aria-label"
  case httpEquiv = "http-equiv"
}

/// A start tag.
struct HTMLElement {
  let tag: HTMLTag
  /// Where it begins in the page.
  let position: Int
  /// Ends itself (`<br/>`), which counts in XML only.
  var isSelfClosing = false
  /// What is between the tags of a raw element; see ``HTMLTag/isRaw``.
  var content: Range<Int>?
  private let page: [UInt8]
  /// The first of each name; there are not more than names.
  private var attributes: [(HTMLAttribute, Range<Int>)] = []

  init(_ tag: HTMLTag, at position: Int, of page: [UInt8]) {
    self.tag = tag
    self.position = position
    self.page = page
  }

  mutating func add(_ attribute: HTMLAttribute, _ value: Range<Int>) {
    if !has(attribute) { attributes.append((attribute, value)) }
  }

  func has(_ attribute: HTMLAttribute) -> Bool { attributes.contains { $0.0 == attribute } }

  /// Its value, empty if it has none; nil without the attribute, and if it is longer than anything
  /// that is meant to be read.
  subscript(_ attribute: HTMLAttribute) -> String? {
    guard let range = attributes.first(where: { $0.0 == attribute })?.1,
      range.count <= Self.maximumValueBytes
    else { return nil }
    return CharacterReference.decoding(page[range], isAttribute: true)
  }

  /// In lower case, for attributes whose values are words of HTML.
  func keyword(_ attribute: HTMLAttribute) -> String { (self[attribute] ?? "").lowercased() }

  private static let maximumValueBytes = 4000

  /// Whether its author says that it is not shown, or not to be read.
  var isHidden: Bool {
    // Scripts show the whole page once they have run.
    if tag == .body || tag == .html { return false }
    if has(.hidden), keyword(.hidden) != "until-found" { return true }
    if tag == .dialog, !has(.open) { return true }
    if has(.ariaHidden), keyword(.ariaHidden) == "true" { return true }
    guard has(.style) else { return false }
    let style = keyword(.style).filter { !$0.isWhitespace }
    return style.contains("display:none") || style.contains("visibility:hidden")
  }
}
