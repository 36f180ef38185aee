import LLMProtocols

/// A tool or an account that an agent may use for a caller.
package enum ToolGrant: Sendable, Hashable, CustomStringConvertible {
  /// Public pages, and the browser. It includes ``listedHosts``.
  case web
  /// Only the pages of the hosts in `--agent-hosts`.
  case listedHosts
  case search
  case github
  case slack
  case google
  /// The tools of the MCP server with this name.
  case mcp(String)

  static let allowed = "web, listed-hosts, search, github, slack, google or mcp:SERVER"

  private static let builtIn: [Self] = [.web, .listedHosts, .search, .github, .slack, .google]

  /// Returns nil unless `name` is a ``description``.
  init?(_ name: String) {
    if let grant = Self.builtIn.first(where: { $0.description == name }) {
      self = grant
    } else if name.hasPrefix("mcp:"), !name.contains(","),
      let server = ConfiguredName.checked(String(name.dropFirst("mcp:".count)))
    {
      self = .mcp(server)
    } else {
      return nil
    }
  }

  /// The name in the keys file and in options.
  package var description: String {
    switch self {
    case .web: "web"
    case .listedHosts: "listed-hosts"
    case .search: "search"
    case .github: "github"
    case .slack: "slack"
    case .google: "google"
    case .mcp(let server): "mcp:\(server)"
    }
  }
}
