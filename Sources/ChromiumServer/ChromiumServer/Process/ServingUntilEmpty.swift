import HTTPServer
import ServiceKit
import ServiceLifecycle

/// The server and its sessions: after SIGTERM it admits nobody, and lets sessions go on for a while.
struct ServingUntilEmpty: Service, CustomStringConvertible {
  let server: HTTPServer
  let sessions: Sessions
  /// From the graceful shutdown until sessions are ended.
  let patience: Duration

  var description: String { "server" }

  func run() async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { try await server.run() }
      group.addTask {
        // Waits for the shutdown, and then for as long as sessions may go on.
        try? await gracefulShutdown()
        sessions.stopAdmitting()
        try? await Task.sleep(for: patience)
        sessions.endAll()
        // The server ends with its last connection, and is what is waited for.
        try await Task.sleep(for: .seconds(86_400))
      }
      defer { group.cancelAll() }
      try await group.next()
    }
  }
}
