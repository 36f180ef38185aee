/// Resolves the links of an HTML page to absolute URLs, so that the model can open them.
struct LinkResolver {
  private let page: WebAddress
  private let base: WebAddress
  /// Bounds the total work, because every link costs as much as the base URL is long.
  private var linksLeft: Int

  private static let maximumResolvedBytes = 2 << 20

  /// `base` is the `href` of the page's `<base>` element.
  init(_ page: WebAddress, base: String?) {
    self.page = page
    self.base = base.flatMap { page.resolving($0) } ?? page
    linksLeft = Self.maximumResolvedBytes / self.base.description.utf8.count
  }

  /// Returns an absolute URL, or only the fragment for a link within the page. Returns nil for an
  /// unsupported scheme such as `javascript:`, or when a limit is exceeded.
  mutating func target(of reference: String) -> String? {
    guard linksLeft > 0 else { return nil }
    linksLeft -= 1
    let reference = reference.filter { !$0.isNewline && $0 != "\t" }
    guard reference.utf8.count <= LineBuffer.maximumAddressBytes else { return nil }
    let fragment = reference.firstIndex(of: "#").map {
      reference[$0...].filter { !$0.isWhitespace }
    }
    guard let address = base.resolving(reference) else { return nonHTTPTarget(reference) }
    if address == page, let fragment { return fragment }
    let text = address.description + (fragment ?? "")
    return text.utf8.count <= LineBuffer.maximumAddressBytes ? text : nil
  }

  /// Returns links with a few other schemes, such as `mailto:`, unresolved.
  private func nonHTTPTarget(_ reference: String) -> String? {
    let text = reference.filter { !$0.isWhitespace }
    let scheme = text.prefix { $0 != ":" }.lowercased()
    return ["mailto", "tel", "ftp", "magnet"].contains(scheme) ? text : nil
  }
}
