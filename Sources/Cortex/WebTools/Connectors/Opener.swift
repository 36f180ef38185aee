package import Agent

/// Reads what is behind addresses of one service, through the API of that service: pages for browsers
/// ask for a login, or say less than the API does.
package protocol Opener: Sendable {
  /// Whether the address is one of those that this opener reads. Nothing is asked for it.
  func canOpen(_ address: WebAddress) -> Bool

  /// - Parameters:
  ///   - link: of an address that ``canOpen(_:)`` is true for.
  ///   - progress: for people who wait, in a few words.
  /// - Throws: ``ToolError``, or `CancellationError`.
  func open(
    _ link: WebLink, progress: @Sendable (String) -> Void
  ) async throws -> ToolResult
}

/// An address and the place on its page: servers never hear of the latter, but it is what somebody
/// means who sends a link to some lines of a file, to a comment or to a sheet.
package struct WebLink: Sendable, Hashable {
  package let address: WebAddress
  /// What stands behind the `#`, as it was written.
  package let fragment: String?

  package init(_ address: WebAddress, fragment: String? = nil) {
    self.address = address
    self.fragment = fragment
  }

  /// - Returns: nil for what `WebAddress` does not take.
  package init?(_ text: String) {
    guard let address = WebAddress(text) else { return nil }
    let fragment = text.firstIndex(of: "#").map { text[text.index(after: $0)...] }
    self.init(address, fragment: fragment.map { String($0.filter { !$0.isWhitespace }) })
  }
}
