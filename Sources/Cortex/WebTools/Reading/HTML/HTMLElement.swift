/// The attributes that text extraction uses. Others are ignored.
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
  /// The tag's byte offset in the page.
  let position: Int
  /// Whether the tag ends in `/>`, which matters only in XML.
  var isSelfClosing = false
  /// The content of a raw text element, such as `<script>`.
  var content: Range<Int>?
  private let page: [UInt8]
  /// Only the first occurrence of each attribute is kept, which bounds the array.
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

  /// Returns the decoded value, or nil if the attribute is missing or too long.
  subscript(_ attribute: HTMLAttribute) -> String? {
    guard let range = attributes.first(where: { $0.0 == attribute })?.1,
      range.count <= Self.maximumValueBytes
    else { return nil }
    return CharacterReference.decoding(page[range], isAttribute: true)
  }

  /// Returns the value in lower case, or an empty string.
  func keyword(_ attribute: HTMLAttribute) -> String { (self[attribute] ?? "").lowercased() }

  private static let maximumValueBytes = 4000

  /// Whether attributes or inline styles hide the element.
  var isHidden: Bool {
    // Pages often hide themselves until their scripts have run.
    if tag == .body || tag == .html { return false }
    if has(.hidden), keyword(.hidden) != "until-found" { return true }
    if tag == .dialog, !has(.open) { return true }
    if has(.ariaHidden), keyword(.ariaHidden) == "true" { return true }
    guard has(.style) else { return false }
    let style = keyword(.style).filter { !$0.isWhitespace }
    return style.contains("display:none") || style.contains("visibility:hidden")
  }
}
