import ServiceKit
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(2))) struct MonitorConnectionLimitTests {
  private let requested = Collected<String>()
  private let gate = AsyncStream.makeStream(of: Void.self)

  /// A server that responds at once, except that `/slow` waits for the gate.
  private func server(connections: Int) throws -> MonitorServer {
    var limits = MonitorServer.Limits.longTimeouts
    limits.connections = connections
    return try MonitorServer(
      name: "test", address: .tcp(host: "127.0.0.1", port: 0), limits: limits, logger: .silent
    ) { [requested, gate] request in
      requested.append(request.path)
      if request.path == "/slow" { for await _ in gate.stream { break } }
      return .text("answered \(request.path)")
    }
  }

  private static func sendRequest(_ path: String, _ connection: RawConnection) async throws
    -> String
  {
    try await connection.write("GET \(path) HTTP/1.1\r\n\r\n")
    return try await connection.text(containing: "answered \(path)\n")
  }

  /// Runs `body` while `count` connections are idle after one request each.
  private static func withIdle(
    _ count: Int, _ address: ListenAddress, _ body: @Sendable () async throws -> Void
  ) async throws {
    guard count > 0 else { return try await body() }
    try await RawConnection.with(address) { connection in
      _ = try await sendRequest("/idle", connection)
      try await withIdle(count - 1, address, body)
    }
  }

  @Test func aNewConnectionEvictsAnIdleOneButNotABusyOne() async throws {
    let server = try server(connections: 8)
    let address = server.address
    try await withServices(server) {
      try await withThrowingTaskGroup(of: String.self) { busy in
        busy.addTask {
          try await RawConnection.with(address) { try await Self.sendRequest("/slow", $0) }
        }
        _ = await requested.first(1)
        try await Self.withIdle(7, address) {
          for _ in 0..<20 {
            try await RawConnection.with(address) { connection in
              let response = try await Self.sendRequest("/probe", connection)
              #expect(response.hasSuffix("answered /probe\n"))
            }
          }
        }
        gate.continuation.finish()
        let response = try await busy.next()
        #expect(response?.hasSuffix("answered /slow\n") == true)
      }
    }
  }

  @Test func silentConnectionsAreEvicted() async throws {
    let server = try server(connections: 2)
    let address = server.address
    try await withServices(server) {
      try await withThrowingTaskGroup(of: String.self) { silent in
        for _ in 0..<5 {
          silent.addTask {
            try await RawConnection.with(address) { try await $0.textUntilClosed() }
          }
        }
        // Three of the five are evicted, which shows that the other two fill the limit.
        for _ in 0..<3 {
          let received = try await silent.next()
          #expect(received == "")
        }
        try await RawConnection.with(address) { connection in
          let response = try await Self.sendRequest("/probe", connection)
          #expect(response.hasSuffix("answered /probe\n"))
        }
        let received = try await silent.next()
        #expect(received == "")
        silent.cancelAll()
      }
    }
  }

  @Test func closesTheNewestWhenNoneIsIdle() async throws {
    let server = try server(connections: 1)
    let address = server.address
    try await withServices(server) {
      try await withThrowingTaskGroup(of: String.self) { busy in
        busy.addTask {
          try await RawConnection.with(address) { try await Self.sendRequest("/slow", $0) }
        }
        _ = await requested.first(1)
        let refused = try await RawConnection.with(address) { try await $0.textUntilClosed() }
        #expect(refused == "")
        gate.continuation.finish()
        let response = try await busy.next()
        #expect(response?.hasSuffix("answered /slow\n") == true)
      }
    }
  }
}
