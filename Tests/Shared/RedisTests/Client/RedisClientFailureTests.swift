import LocalServers
import NIOCore
import NIOPosix
import Redis
import ServiceLifecycle
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(5))) struct RedisClientFailureTests {
  @Test func aKilledServerIsReportedAndReconnected() async throws {
    try await withServer { server, client in
      _ = try await client.send(RESPCommand("PING"))
      try await server.kill()
      try await client.waitUntilFailing(with: "connection refused")
      let error = await #expect(throws: RedisError.self) {
        try await client.send(RESPCommand("PING"))
      }
      #expect(error?.kind == .notConnected)
      #expect(error?.mayHaveRun == false)
      #expect(
        error?.description == "Redis \(server.address): PING: not sent, there is no connection: "
          + "connection refused")
      try await server.restart()
      try await client.waitUntilAnswered()
    }
  }

  @Test func aCommandInFlightWhenTheServerDiesMayHaveRun() async throws {
    try await withServer { server, client in
      async let reply = client.send(RESPCommand("BLPOP", "empty", 0))
      try await withClient(.patient(server)) { observer in
        try await waitUntil("the server has received the command") {
          let info = try await observer.send(RESPCommand("INFO", "clients"))
          return info.string?.contains("blocked_clients:1") == true
        }
      }
      try await server.kill()
      do {
        _ = try await reply
        Issue.record("a dead server has answered")
      } catch let error as RedisError {
        #expect(error.kind == .connectionClosed)
        #expect(error.mayHaveRun)
      }
    }
  }

  @Test func aPausedServerRunsLateCommandsBeforeLaterOnes() async throws {
    try await withServer { server, client in
      _ = try await client.send(RESPCommand("SET", "log", "-"))
      try await server.pause()
      // A command that expires before it is written is dropped and has no effect.
      try await waitUntil("a command times out after it was sent") {
        let error = await #expect(throws: RedisError.self) {
          try await client.send(
            RESPCommand("APPEND", "log", "acquire "), timeout: .milliseconds(200))
        }
        #expect(error?.kind == .timedOut)
        return error?.mayHaveRun == true
      }
      async let release = client.send(RESPCommand("APPEND", "log", "release"))
      server.resume()
      let length = try await release
      #expect(length.integer == 16)
      #expect(try await client.send(RESPCommand("GET", "log")).string == "-acquire release")
      let connections = try await client.send(RESPCommand("INFO", "stats"))
      #expect(connections.string?.contains("total_connections_received:1\r\n") == true)
    }
  }

  @Test func aTaskCancelledBeforehandSendsNothing() async throws {
    try await withServer { _, client in
      _ = try await client.send(RESPCommand("PING"))
      await withTaskGroup(of: Void.self) { group in
        group.cancelAll()
        group.addTask {
          let error = await #expect(throws: RedisError.self) {
            try await client.send(RESPCommand("INCR", "counter"))
          }
          #expect(error?.kind == .cancelled)
          #expect(error?.mayHaveRun == false)
        }
      }
      #expect(try await client.send(RESPCommand("EXISTS", "counter")).integer == 0)
    }
  }

  @Test func tooManyPendingCommandsFailAtOnce() async throws {
    try await withServer(configure: { $0.maximumPendingCommands = 3 }) { server, client in
      _ = try await client.send(RESPCommand("PING"))
      try await server.pause()
      try await withThrowingTaskGroup(of: RedisError?.self) { group in
        for _ in 0..<4 {
          group.addTask {
            do throws(RedisError) {
              _ = try await client.send(RESPCommand("PING"))
              return nil
            } catch {
              return error
            }
          }
        }
        let refused = try await group.next() ?? nil
        #expect(refused?.kind == .tooManyPending)
        #expect(refused?.mayHaveRun == false)
        server.resume()
        for try await error in group { #expect(error == nil) }
      }
      #expect(try await client.send(RESPCommand("PING")).string == "PONG")
    }
  }

  @Test func aStalledConnectionIsReplaced() async throws {
    try await withServer(configure: { $0.stallTimeout = .milliseconds(300) }) { server, client in
      try await client.waitUntilAnswered()
      try await server.pause()
      let error = await #expect(throws: RedisError.self) {
        try await client.send(RESPCommand("PING"))
      }
      #expect(error?.kind == .connectionClosed)
      #expect(error?.description.contains("no reply for 0.3 seconds") == true)
      server.resume()
      try await client.waitUntilAnswered()
    }
  }

  @Test func commandsFailFastForAnUnresponsiveServer() async throws {
    try await withServer(configure: { $0.unresponsiveTimeout = .milliseconds(100) }) {
      server, client in
      #expect(try await client.send(RESPCommand("INCR", "counter")).integer == 1)
      try await server.pause()
      // Commands sent before the server counts as unresponsive wait for their own timeout.
      let waited = try await withDeadline(
        .seconds(120), "it is known that the server is unresponsive"
      ) {
        var waited = 0
        while true {
          let error = await #expect(throws: RedisError.self) {
            try await client.send(RESPCommand("INCR", "counter"), timeout: .milliseconds(150))
          }
          if error?.kind == .notConnected { return waited }
          if error?.mayHaveRun == true { waited += 1 }
        }
      }
      for _ in 0..<10 {
        let error = await #expect(throws: RedisError.self) {
          try await client.send(RESPCommand("INCR", "counter"))
        }
        #expect(error?.mayHaveRun == false)
        #expect(
          error?.description
            == "Redis \(server.address): INCR: not sent, the server is unresponsive: "
            + "no reply for 0.1 seconds")
      }
      server.resume()
      try await client.waitUntilAnswered()
      #expect(try await client.send(RESPCommand("GET", "counter")).string == "\(1 + waited)")
    }
  }

  @Test func commandsFailFastWhileAStalledConnectionIsReplaced() async throws {
    try await withServer(configure: {
      $0.unresponsiveTimeout = .milliseconds(100)
      $0.stallTimeout = .milliseconds(300)
      $0.connectTimeout = .milliseconds(300)
    }) { server, client in
      try await client.waitUntilAnswered()
      try await server.pause()
      _ = try? await client.send(RESPCommand("PING"))
      // The connection is closed and reconnecting fails. Commands do not wait for those attempts.
      for _ in 0..<50 {
        let error = await #expect(throws: RedisError.self) {
          try await client.send(RESPCommand("PING"))
        }
        #expect(error?.kind == .notConnected)
        try await Task.sleep(for: .milliseconds(20))
      }
      server.resume()
      try await client.waitUntilAnswered()
    }
  }

  @Test func aRefusedConnectionIsReported() async throws {
    let address = RedisAddress(host: "127.0.0.1", port: try FreePort.next())
    var configuration = RedisConfiguration(address: address)
    configuration.connectTimeout = .seconds(120)
    try await withClient(configuration) { client in
      let error = await #expect(throws: RedisError.self) {
        try await client.send(RESPCommand("PING"))
      }
      #expect(error?.kind == .notConnected)
      #expect(error?.description.hasSuffix("connection refused") == true)
    }
  }

  @Test func aNameThatDoesNotExist() async throws {
    var configuration = RedisConfiguration(address: RedisAddress(host: "no-such-host.invalid"))
    configuration.connectTimeout = .seconds(100)
    try await withClient(configuration) { client in
      let error = await #expect(throws: RedisError.self) {
        try await client.send(RESPCommand("PING"))
      }
      #expect(error?.kind == .notConnected)
      #expect(error?.description.contains("cannot resolve the name") == true)
    }
  }

  @Test func aListenerThatNeverRepliesTimesOut() async throws {
    let listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
      .bind(host: "127.0.0.1", port: 0).get()
    let address = RedisAddress(host: "127.0.0.1", port: listener.localAddress?.port ?? 0)
    var configuration = RedisConfiguration(address: address)
    configuration.connectTimeout = .milliseconds(200)
    try await withClient(configuration) { client in
      let error = await #expect(throws: RedisError.self) {
        try await client.send(RESPCommand("PING"))
      }
      #expect(error?.kind == .notConnected)
      // An attempt may also time out before the TCP connection is established.
      try await client.waitUntilFailing(with: "connected, but no reply to HELLO within 0.2 seconds")
    }
    try await listener.close()
  }

  @Test func aGracefulShutdownEndsTheClient() async throws {
    try await withRedisServers(count: 1) { servers in
      let client = RedisClient(
        configuration: .patient(servers[0]),
        eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: .unresponsive)
      let services = ServiceGroup(services: [client], logger: .unresponsive)
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { try await services.run() }
        _ = try await client.send(RESPCommand("PING"))
        await services.triggerGracefulShutdown()
        try await group.waitForAll()
      }
      let error = await #expect(throws: RedisError.self) {
        try await client.send(RESPCommand("PING"))
      }
      #expect(error?.kind == .notConnected)
      #expect(error?.description.contains("the client has stopped") == true)
    }
  }
}
