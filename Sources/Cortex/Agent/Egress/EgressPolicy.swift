/// Where an agent may send data for one caller. `docs/how-to/llm-agents.md` explains the rules.
package struct EgressPolicy: Sendable {
  /// Whether the caller has tools that return private data.
  package var hasAccounts = false
  /// Whether the caller may open the pages of the listed hosts, and those of all others.
  package var allowsListedHosts = true
  package var allowsOtherHosts = true
  /// The hosts that the operator trusts with private data: names, or `*.` and a domain.
  package var listedHosts: [String] = []
  /// Returns the URLs in a text, as ``ToolTarget/Kind/link(_:)`` has them.
  package var links: @Sendable (_ text: String) -> [String] = { _ in [] }

  /// A policy that allows everything.
  package init() {}

  /// Whether there is a host to which the model must not send text of its own.
  package var isRestricted: Bool { hasAccounts || !allowsOtherHosts }

  /// Whether the operator has listed a host, which must be in lower case.
  package func isListed(_ host: String) -> Bool {
    listedHosts.contains { $0.hasPrefix("*.") ? host.hasSuffix($0.dropFirst()) : host == $0 }
  }

  /// Whether a redirect may be followed. The URL on a listed host can have private text, which an
  /// open redirect there would pass on.
  package func allowsRedirect(from source: String, to destination: String) -> Bool {
    !isRestricted || !isListed(source) || isListed(destination)
  }
}
