/// One of the two agents. Neither has both private accounts and the open web, so a page cannot get what an account
/// has returned.
package enum AgentKind: String, Sendable, CaseIterable {
  /// Has the web, search and the browser. The raw value is put before the name of a model to select the agent.
  case web = "agent/"
  /// Has the accounts and the MCP servers, and reads only listed hosts.
  case accounts = "account-agent/"

  /// Returns the agent and the model that a name such as `agent/gpt-6.1-sol` refers to, or nil for any other name.
  package static func named(_ name: String?) -> (kind: AgentKind, model: String)? {
    guard let name, let kind = allCases.first(where: { name.utf8.starts(with: $0.rawValue.utf8) })
    else { return nil }
    return (kind, String(decoding: name.utf8.dropFirst(kind.rawValue.utf8.count), as: UTF8.self))
  }
}
