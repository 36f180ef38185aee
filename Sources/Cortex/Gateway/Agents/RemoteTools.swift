import Agent
import Core
import Logging
import ServiceLifecycle
import Synchronization
import WebTools

/// The tools of remote servers, as far as those can be asked.
final class RemoteTools: Service {
  /// What nobody who waits for an answer has to wait for longer.
  private static let timeout = Duration.seconds(5)
  /// How long a server that did not answer is left alone.
  private static let cooldown = Duration.seconds(30)

  private let clients: [MCPClient]
  private let logger: Logger
  /// Of servers, by their names.
  private let lastFailures = Mutex<[String: ContinuousClock.Instant]>([:])
  /// What was said of their tools.
  private let loggedWarnings = Mutex<Set<String>>([])

  init(_ clients: [MCPClient], logger: Logger) {
    self.clients = clients
    self.logger = logger
  }

  /// Of all servers that answer now, in the order of the servers.
  func tools() async -> [any AgentTool] {
    await withTaskGroup(of: (index: Int, tools: [MCPTool]).self) { group in
      for (index, client) in clients.enumerated() where isAvailable(client.server.name) {
        group.addTask { (index, await self.tools(of: client)) }
      }
      var found: [(index: Int, tools: [MCPTool])] = []
      for await part in group { found.append(part) }
      return found.sorted { $0.index < $1.index }.flatMap(\.tools)
    }
  }

  /// Ends the sessions when the process ends.
  func run() async throws {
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
      logSkipped(list.leftOut, of: name)
      return list.tools
    } catch {
      guard !Task.isCancelled else { return [] }
      lastFailures.withLock { $0[name] = .now }
      let reason =
        error is DeadlinePassed ? "it does not answer within \(Self.timeout)" : "\(error)"
      logger.warning(
        "Agents do without the tools of an MCP server",
        metadata: ["server": "\(name)", "reason": "\(reason)"])
      return []
    }
  }

  private func logSkipped(_ leftOut: [String], of server: String) {
    let new = loggedWarnings.withLock { loggedWarnings in
      // Nobody reads more than that, and servers can say something new each time.
      leftOut.filter {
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
