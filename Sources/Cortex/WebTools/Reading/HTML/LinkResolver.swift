/// Resolves the links of an HTML page to absolute URLs, so that the model can open them.
struct LinkResolver {
  private let page: WebAddress
  private var base: WebAddress?
  /// Bounds the total work, because every link costs as much as the base URL is long.
  private var bytesLeft = 2 << 20

  private static let maximumAddressBytes = 2000

  init(_ page: WebAddress) { self.page = page }

  /// Applies the `href` of a `<base>` element. Only the first one counts.
  mutating func setBase(_ reference: String?) {
    guard base == nil, let reference else { return }
    base = page.resolving(reference) ?? page
  }

  /// Returns an absolute URL, or only the fragment for a link within the page. Returns nil for an
  /// unsupported scheme such as `javascript:`, or when a limit is exceeded.
  mutating func target(of reference: String) -> String? {
    guard bytesLeft > 0 else { return nil }
    let base = base ?? page
    bytesLeft -= base.description.utf8.count
    let reference = reference.filter { !$0.isNewline && $0 != "\t" }
    guard reference.utf8.count <= Self.maximumAddressBytes else { return nil }
    let fragment = reference.firstIndex(of: "#").map {
      reference[$0...].filter { !$0.isWhitespace }
    }
    guard let address = base.resolving(reference) else { return nonHTTPTarget(reference) }
    if address == page, let fragment { return fragment }
    let text = address.description + (fragment ?? "")
    return text.utf8.count <= Self.maximumAddressBytes ? text : nil
  }

  /// Returns links with a few other schemes, such as `mailto:`, unresolved.
  private func nonHTTPTarget(_ reference: String) -> String? {
    let text = reference.filter { !$0.isWhitespace }
    let scheme = text.prefix { $0 != ":" }.lowercased()
    return ["mailto", "tel", "ftp", "magnet"].contains(scheme) ? text : nil
  }
}
