import HTTPServer
import ServiceKit
import ServiceLifecycle

/// Runs the HTTP server. On graceful shutdown, it rejects new browser sessions and gives the
/// running ones time to finish.
struct DrainingServer: Service, CustomStringConvertible {
  let server: HTTPServer
  let sessions: SessionManager
  /// How long sessions may continue after graceful shutdown begins.
  let timeout: Duration

  var description: String { "server" }

  func run() async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { try await server.run() }
      group.addTask {
        try? await gracefulShutdown()
        sessions.stopAdmitting()
        try? await Task.sleep(for: timeout)
        sessions.endAll()
        // Do not finish first: the server task returns when its last connection closes.
        try await Task.sleep(for: .seconds(86_400))
      }
      defer { group.cancelAll() }
      try await group.next()
    }
  }
}
