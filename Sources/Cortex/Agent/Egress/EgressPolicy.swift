/// Where an agent may send data for one caller. `docs/how-to/llm-agents.md` explains the rules.
package struct EgressPolicy: Sendable {
  /// Whether the agent may open the pages of the listed hosts, and those of all others.
  package var allowsListedHosts = true
  package var allowsOtherHosts = true
  /// The hosts that the operator trusts with private data: names, or `*.` and a domain.
  package var listedHosts: [String] = []
  /// Whether tools return private data. Sources are then no annotations, because Open WebUI sends each of those to a
  /// service for icons.
  package var hasAccounts = false

  /// Whether the tools can send strangers what the model writes. Only the agent with accounts has no such tool.
  var reachesWeb: Bool { !hasAccounts }

  /// A policy that allows everything.
  package init() {}

  /// Whether a redirect may be followed. The URL on a listed host can have private text, which an
  /// open redirect there would pass on.
  package func allowsRedirect(from source: String, to destination: String) -> Bool {
    allowsOtherHosts || !isListed(source) || isListed(destination)
  }

  /// Returns why a call is refused, or nil if it is allowed.
  func refusal(of target: ToolTarget) -> String? {
    guard target.kind == .page, !(isListed(target.host) ? allowsListedHosts : allowsOtherHosts)
    else { return nil }
    return target.missingAccount.map {
      "this agent lacks the account \($0), which needs its grant and account-agent/MODEL."
    }
      ?? "this agent reads only the hosts that the operator has listed, if the user may read those."
  }

  /// Whether the operator has listed a host, which must be in lower case.
  private func isListed(_ host: String) -> Bool {
    listedHosts.contains { $0.hasPrefix("*.") ? host.hasSuffix($0.dropFirst()) : host == $0 }
  }
}
