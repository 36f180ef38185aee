import Core
import LocalServers
import NIOCore
import TestSupport
import Testing

@testable import WebSocket

/// Attempts to connect that fail.
@Suite struct WebSocketFailureTests {
  private func connectError(
    _ script: @escaping @Sendable (ScriptedConnection) async throws -> Void
  ) async -> WebSocketError? {
    await webSocketError { try await withChannel(script: script) { _ in } }
  }

  @Test func aSilentServerTimesOut() async throws {
    var configuration = WebSocketConfiguration.longTimeout
    configuration.connectTimeout = .milliseconds(200)
    let connections = Observed((accepted: 0, ended: 0))
    let strict = configuration
    try await withScriptedServer { peer in
      connections.update { $0.accepted += 1 }
      try? await peer.waitForEnd()
      connections.update { $0.ended += 1 }
    } _: { port in
      // An attempt may time out before it reaches the server.
      try await waitUntil("the server accepts a connection") {
        let error = await webSocketError {
          _ = try await openChannel(to: WebSocketURL(host: "127.0.0.1", port: port), strict)
        }
        #expect(error?.kind == .timedOut)
        return connections.current.accepted > 0
      }
      try await waitUntil("the client has closed its connections") {
        let counts = connections.current
        return counts.ended == counts.accepted
      }
    }
  }

  @Test func connectionFailuresAreClassified() async throws {
    #expect(await connectError { _ in }?.kind == .notConnected)
    let garbage = await connectError { peer in
      try await peer.write("SSH-2.0-OpenSSH_9.2\r\n\r\n")
      try await peer.waitForEnd()
    }
    #expect(garbage?.kind == .malformed)
    let nobody = await webSocketError {
      _ = try await openChannel(to: WebSocketURL(host: "127.0.0.1", port: try FreePort.next()))
    }
    #expect(nobody?.kind == .notConnected)
    let nameless = await webSocketError {
      _ = try await openChannel(to: WebSocketURL(host: "no-such-host.invalid", port: 80))
    }
    #expect(nameless?.kind == .notConnected)
  }

  @Test func cancellationEndsAnAttemptToConnect() async throws {
    let (arrived, ended) = (Observed(false), Observed(false))
    try await withScriptedServer { peer in
      arrived.update { $0 = true }
      try await peer.waitForEnd()
      ended.update { $0 = true }
    } _: { port in
      let error = await webSocketError {
        try await withThrowingTaskGroup(of: Void.self) { group in
          group.addTask {
            _ = try await openChannel(to: WebSocketURL(host: "127.0.0.1", port: port))
          }
          try await arrived.first { $0 ? () : nil }
          group.cancelAll()
          try await group.next()
        }
      }
      #expect(error?.kind == .cancelled)
      try await withDeadline(.seconds(120), "the server sees the end") {
        try await ended.first { $0 ? () : nil }
      }
    }
  }
}
