/// Says where links lead.
struct LinkResolver {
  private let page: WebAddress
  private let base: WebAddress
  /// Each link costs as much as the base is long, however short it is itself.
  private var linksLeft: Int

  private static let maximumResolvedBytes = 2 << 20

  /// - Parameter base: what the page says that its links begin from.
  init(_ page: WebAddress, base: String?) {
    self.page = page
    self.base = base.flatMap { page.resolving($0) } ?? page
    linksLeft = Self.maximumResolvedBytes / self.base.description.utf8.count
  }

  /// - Returns: an address, its fragment alone if it is on this page, or nil if it leads nowhere
  ///   without the page's scripts, or the page has had too many.
  mutating func target(of reference: String) -> String? {
    guard linksLeft > 0 else { return nil }
    linksLeft -= 1
    let reference = reference.filter { !$0.isNewline && $0 != "\t" }
    guard reference.utf8.count <= LineBuffer.maximumAddressBytes else { return nil }
    let fragment = reference.firstIndex(of: "#").map {
      reference[$0...].filter { !$0.isWhitespace }
    }
    guard let address = base.resolving(reference) else { return other(reference) }
    if address == page, let fragment { return fragment }
    let text = address.description + (fragment ?? "")
    return text.utf8.count <= LineBuffer.maximumAddressBytes ? text : nil
  }

  /// Addresses of people.
  private func other(_ reference: String) -> String? {
    let text = reference.filter { !$0.isWhitespace }
    let scheme = text.prefix { $0 != ":" }.lowercased()
    return ["mailto", "tel", "ftp", "magnet"].contains(scheme) ? text : nil
  }
}
