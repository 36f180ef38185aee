/// Where a tool call would send what the model has written.
package struct ToolTarget: Sendable, Hashable {
  package enum Kind: Sendable, Hashable {
    /// A service that is reached with the operator's credentials, such as `github`.
    case account(String)
    /// A request for this URL, which is normalized and has no fragment.
    case link(String)
    /// A web search.
    case search
    /// A click or a step back in the browser, which can load any URL that the page has chosen.
    case click
    /// Text that is typed into a page.
    case input
  }

  package let kind: Kind
  /// In lower case. For the browser, that of the page which is open.
  package let host: String
  /// The account that would have opened a link, had the caller been given it.
  package var missingAccount: String?

  package init(_ kind: Kind, host: String) {
    self.kind = kind
    self.host = host
  }
}
