import LocalServers
import TestSupport
import Testing

@Suite struct RedisServerTests {
  /// Sends an inline command without the Redis client, and returns the first line of the reply.
  private func request(_ server: RedisServer, _ command: String) async throws -> String {
    let connection = try await RawConnection(port: server.port)
    try await connection.write("\(command)\r\n")
    let reply = try await connection.text(containing: "\r\n")
    await connection.close()
    return String(reply.dropLast())
  }

  @Test func serversAreIndependentAndRespond() async throws {
    try await withRedisServers(count: 3) { servers async throws in
      #expect(Set(servers.map(\.port)).count == 3)
      for server in servers {
        #expect(try await request(server, "PING") == "+PONG")
        #expect(try await request(server, "SET name \(server.name)") == "+OK")
      }
      for server in servers {
        #expect(
          try await request(server, "STRLEN name") == ":\(server.name.utf8.count)")
      }
    }
  }

  @Test func aPausedServerIsSilentUntilItResumes() async throws {
    try await withRedisServers(count: 1) { servers in
      let server = try #require(servers.first)
      try await server.pause()
      let connection = try await RawConnection(port: server.port)
      try await connection.write("PING\r\n")
      await #expect(throws: LocalServersError.self) {
        try await withDeadline(.milliseconds(100), "a reply") { try await connection.read(1) }
      }
      server.resume()
      #expect(try await connection.text(containing: "\r\n") == "+PONG\r\n")
    }
  }

  @Test func aKilledServerComesBackWithItsData() async throws {
    try await withRedisServers(count: 1, settings: .init(appendOnly: true)) { servers in
      let server = try #require(servers.first)
      #expect(try await request(server, "SET a b") == "+OK")
      try await server.kill()
      await #expect(throws: (any Error).self) { try await request(server, "PING") }
      try await server.restart()
      #expect(try await request(server, "EXISTS a") == ":1")
      try await server.restart(empty: true)
      #expect(try await request(server, "EXISTS a") == ":0")
    }
  }

  @Test func missingServerSuggestsHowToInstallIt() async throws {
    let error = await #expect(throws: LocalServersError.self) {
      try await withRedisServers(count: 1, settings: .init(executable: "no-redis-here")) { _ in }
    }
    #expect(error?.kind == .missingExecutable)
    #expect(error?.message.contains("apt-get install redis-server") == true)
  }

  @Test func aServerWithTLSStarts() async throws {
    try await withLocalProcesses { processes in
      let certificates = try TestCertificates(directory: processes.newDirectory("tls"))
      let server = try await RedisServer.start(
        .init(certificates: certificates), in: processes)
      // It rejects plain-text clients.
      #expect(await (try? request(server, "PING")) != "+PONG")
    }
  }
}
