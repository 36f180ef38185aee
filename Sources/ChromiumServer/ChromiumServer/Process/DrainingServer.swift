import HTTPServer
import ServiceKit
import ServiceLifecycle

/// The server and its sessions: after SIGTERM it admits nobody, and lets sessions go on for a while.
struct DrainingServer: Service, CustomStringConvertible {
  let server: HTTPServer
  let sessions: SessionManager
  /// From the graceful shutdown until sessions are ended.
  let timeout: Duration

  var description: String { "server" }

  func run() async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { try await server.run() }
      group.addTask {
        // Waits for the shutdown, and then for as long as sessions may go on.
        try? await gracefulShutdown()
        sessions.stopAdmitting()
        try? await Task.sleep(for: timeout)
        sessions.endAll()
        // The server ends with its last connection, and is what is waited for.
        try await Task.sleep(for: .seconds(86_400))
      }
      defer { group.cancelAll() }
      try await group.next()
    }
  }
}
