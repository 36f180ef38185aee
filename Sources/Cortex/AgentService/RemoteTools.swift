import Accounting
import Agent
import Core
import Logging
import ServiceLifecycle
import Synchronization
import WebTools

/// Lists the tools of the configured MCP servers, skipping servers that are unavailable.
package final class RemoteTools: Service {
  /// The longest that a request waits for a server's tool list.
  private static let timeout = Duration.seconds(5)
  /// How long a server is skipped after a failure.
  private static let cooldown = Duration.seconds(30)

  private let clients: [MCPClient]
  private let logger: Logger
  /// Keyed by server name.
  private let lastFailures = Mutex<[String: ContinuousClock.Instant]>([:])
  private let loggedWarnings = Mutex<Set<String>>([])

  init(_ clients: [MCPClient], logger: Logger) {
    self.clients = clients
    self.logger = logger
  }

  /// Whether any of the grants is for a configured server.
  func hasServer(in grants: Set<ToolGrant>) -> Bool {
    clients.contains { grants.contains(.mcp($0.server.name)) }
  }

  /// Returns the tools of the granted servers that are available, in configuration order.
  func tools(of grants: Set<ToolGrant>) async -> [any AgentTool] {
    await withTaskGroup(of: (index: Int, tools: [MCPTool]).self) { group in
      for (index, client) in clients.enumerated()
      where grants.contains(.mcp(client.server.name)) && isAvailable(client.server.name) {
        group.addTask { (index, await self.tools(of: client)) }
      }
      var found: [(index: Int, tools: [MCPTool])] = []
      for await part in group { found.append(part) }
      return found.sorted { $0.index < $1.index }.flatMap(\.tools)
    }
  }

  /// Waits for shutdown, and then closes the MCP sessions.
  package func run() async throws {
    try? await gracefulShutdown()
    await withTaskGroup(of: Void.self) { group in
      for client in clients { group.addTask { await client.close() } }
    }
  }

  private func isAvailable(_ server: String) -> Bool {
    lastFailures.withLock { $0[server].map { $0 + Self.cooldown < .now } ?? true }
  }

  private func tools(of client: MCPClient) async -> [MCPTool] {
    let name = client.server.name
    do {
      let list = try await withDeadline(.now + Self.timeout) { try await client.tools() }
      lastFailures.withLock { $0[name] = nil }
      logSkipped(list.skipped, of: name)
      return list.tools
    } catch {
      guard !Task.isCancelled else { return [] }
      lastFailures.withLock { $0[name] = .now }
      let reason =
        error is DeadlineExceededError ? "no response within \(Self.timeout)" : "\(error)"
      logger.warning(
        "An MCP server is unavailable; its tools are not offered",
        metadata: ["server": "\(name)", "reason": "\(reason)"])
      return []
    }
  }

  private func logSkipped(_ skipped: [String], of server: String) {
    let new = loggedWarnings.withLock { loggedWarnings in
      // Bound the set, because a server can produce new warnings on every call.
      skipped.filter {
        loggedWarnings.count < 1000 && loggedWarnings.insert("\(server): \($0)").inserted
      }
    }
    for warning in new {
      logger.notice(
        "A tool of an MCP server is not offered",
        metadata: ["server": "\(server)", "tool": "\(warning)"])
    }
  }
}
