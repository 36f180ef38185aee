/// Where a tool call would send what the model has written.
package struct ToolTarget: Sendable, Hashable {
  package enum Kind: Sendable, Hashable {
    /// A service that is reached with the operator's credentials, such as `github`.
    case account(String)
    /// A page that is opened or used.
    case page
    /// A web search.
    case search
  }

  package let kind: Kind
  /// In lower case. For the browser, that of the page which is open.
  package let host: String
  /// The account that would have opened a link, if the agent had it.
  package var missingAccount: String?

  package init(_ kind: Kind, host: String) {
    self.kind = kind
    self.host = host
  }
}
