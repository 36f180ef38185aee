package import Agent

/// Lets the agent's `open_url` tool read the URLs of one service, such as GitHub, through its API,
/// because its web pages require a login or show less.
package protocol Connector: Sendable {
  /// The name of its account, such as `github`.
  var account: String { get }

  /// Whether this connector handles the URL. It makes no request.
  func canOpen(_ address: WebAddress) -> Bool

  /// Reads a link that ``canOpen(_:)`` accepted. `progress` receives short status messages.
  ///
  /// - Throws: `ToolError` or `CancellationError`.
  func open(
    _ link: WebLink, progress: @Sendable (String) -> Void
  ) async throws -> ToolResult
}

/// A URL with its fragment, which can select lines of a file, a comment or a sheet.
package struct WebLink: Sendable, Hashable {
  package let address: WebAddress
  /// The text after the `#`, not decoded.
  package let fragment: String?

  /// Returns nil if the text is not a valid ``WebAddress``.
  package init?(_ text: String) {
    guard let address = WebAddress(text) else { return nil }
    self.address = address
    let written = text.firstIndex(of: "#").map { text[text.index(after: $0)...] }
    fragment = written.map { String($0.filter { !$0.isWhitespace }) }
  }
}
