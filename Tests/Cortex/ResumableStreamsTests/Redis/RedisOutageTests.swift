import Core
import LocalServers
import Logging
import Redis
import TestSupport
import Testing

@testable import ResumableStreams

@Suite(.timeLimit(.minutes(5))) struct RedisOutageTests {
  private static let persistent = RedisServer.Settings(appendOnly: true)

  @Test func readersSurviveARedisRestart() async throws {
    try await withReplicas(3, settings: Self.persistent) { server, replicas in
      let count = 60
      let writer = try await replicas[0].begin(owner: "ann")
      var ids = [writer.startID]
      try await withThrowingTaskGroup(of: Void.self) { group in
        // The read begins here, so that no reader begins while the server is unavailable.
        func resume(_ number: Int, on replica: Replica) async throws {
          let events = try await replica.streams.events(after: ids[number], owner: "ann")
          group.addTask {
            let expected = (number..<count).map { "event \($0 + 1)" }
            let texts = try await events.texts()
            #expect(texts == expected)
          }
        }
        func write(_ numbers: ClosedRange<Int>) {
          for number in numbers { ids.append(writer.append("event \(number)")) }
        }
        write(1...20)
        for number in 0...20 { try await resume(number, on: replicas[1 + number % 2]) }
        try await replicas[0].waitUntilStored()
        write(21...25)
        try await server.kill()
        write(26...35)
        try await server.restart()
        for replica in replicas { try await replica.waitUntilConnected() }
        // These clients disconnected during the outage.
        for number in 21...35 { try await resume(number, on: replicas[1 + number % 2]) }
        write(36...count)
        writer.finish()
        for number in 36...count { try await resume(number, on: replicas[number % 3]) }
        try await group.waitForAll()
      }
      // Restart again after the stream has ended.
      try await server.restart()
      for replica in replicas { try await replica.waitUntilConnected() }
      for number in [0, 1, 30, count] {
        let expected = (number..<count).map { "event \($0 + 1)" }
        #expect(try await replicas[2].streams.texts(after: ids[number]) == expected)
      }
    }
  }

  @Test func dataLossInRedisCausesNoGaps() async throws {
    try await withReplicas(2) { server, replicas in
      let writer = try await replicas[0].begin(owner: "ann")
      var ids = [writer.startID]
      for number in 1...10 { ids.append(writer.append("event \(number)")) }
      try await replicas[0].waitUntilStored()
      try await server.restart(empty: true)
      for replica in replicas { try await replica.waitUntilConnected() }
      for number in 11...20 { ids.append(writer.append("event \(number)")) }
      writer.finish()
      try await replicas[0].waitUntilStored()
      #expect(
        try await replicas[1].streams.texts(after: ids[10]) == (11...20).map { "event \($0)" })
      #expect(try await replicas[1].streams.resumeError(of: ids[9]) == .gone)
      #expect(try await replicas[1].streams.resumeError(of: ids[0]) == .gone)
    }
  }

  @Test(arguments: [true, false])
  func lostEntriesAreGoneOnTheWritingReplicaToo(comesBackEmpty: Bool) async throws {
    // The long lease prevents heartbeats during the test.
    try await withReplicas(1, configuration: .lease(.seconds(36_000))) { server, replicas in
      let streams = replicas[0].streams
      let writer = streams.begin(owner: "ann")
      var ids = [writer.startID]
      for number in 1...5 { ids.append(writer.append("event \(number)")) }
      try await replicas[0].waitUntilStored()
      try await replicas[0].client.command("SAVE")
      for number in 6...10 { ids.append(writer.append("event \(number)")) }
      try await replicas[0].waitUntilStored()
      try await server.restart(empty: comesBackEmpty)
      for replica in replicas { try await replica.waitUntilConnected() }
      #expect(try await streams.resumeError(of: ids[5]) == .gone)
      #expect(try await streams.resumeError(of: ids[9]) == .gone)
      #expect(try await streams.resumeError(of: ids[9], owner: "bob") == .wrongOwner)
      // A reader that has received every event can continue.
      async let texts = streams.texts(after: ids[10])
      try await waitUntil("the reader waits") { streams.statistics.waitingReaders == 1 }
      writer.append("event 11")
      writer.finish()
      #expect(try await texts == ["event 11"])
    }
  }

  @Test func streamsContinueWithoutRedis() async throws {
    let log = Observed<[String]>([])
    let logger = Logger(label: "test") { _ in RecordingLogHandler(log: log) }
    var limits = BufferLimits()
    limits.streamBytes = 40_000
    limits.totalBytes = 100_000
    try await withReplicas(
      1, limits: limits, logger: logger
    ) { server, replicas in
      let store = replicas[0].store
      let writer = try await replicas[0].begin(owner: "ann")
      writer.append("one")
      try await replicas[0].waitUntilStored()
      try await server.kill()
      // Appending never blocks, whatever the backlog.
      var last = ""
      for number in 0..<2000 {
        last = writer.append("\(number) \(String(repeating: "x", count: 90))")
      }
      let others = (0..<5).map { _ in replicas[0].streams.begin(owner: "bob") }
      for other in others {
        for _ in 0..<300 { other.append(String(repeating: "x", count: 90)) }
      }
      #expect(store.outbox.bytes <= 101_000)
      #expect(store.statistics.lostEvents > 1000)
      try await waitUntil("the outage is logged") {
        !log.current.filter(Self.isUnavailable).isEmpty
      }
      guard case .unavailable = try await replicas[0].streams.resumeError(of: last) else {
        Issue.record("a store that is away does not know")
        return
      }
      try await server.restart()
      for replica in replicas { try await replica.waitUntilConnected() }
      let next = writer.append("after it all")
      writer.finish()
      for other in others { other.finish() }
      try await replicas[0].waitUntilStored()
      #expect(try await replicas[0].streams.texts(after: last) == ["after it all"])
      #expect(try await replicas[0].streams.texts(after: next) == [])
      #expect(try await replicas[0].streams.resumeError(of: writer.startID) == .gone)
      #expect(log.current.filter(Self.isUnavailable).count == 1)
      #expect(log.current.filter { $0.hasPrefix("Writing streams to Redis again") }.count == 1)
    }
  }

  private static func isUnavailable(_ line: String) -> Bool {
    line.hasPrefix("Cannot write streams")
  }

  @Test func aFrozenServerBlocksNoWriterAndLosesNothing() async throws {
    var configuration = RedisEntryStore.Configuration.generousTimeouts
    configuration.commandTimeout = .milliseconds(300)
    let log = Observed<[String]>([])
    let logger = Logger(label: "test") { _ in RecordingLogHandler(log: log) }
    try await withReplicas(1) { server, replicas in
      // Only the writer has the short timeout, and it retries.
      let shortTimeoutReplica = Replica(of: server, configuration: configuration, logger: logger)
      let writing = Task { try await shortTimeoutReplica.run() }
      defer { writing.cancel() }
      let writer = try await shortTimeoutReplica.begin(owner: "ann")
      writer.append("event 1")
      try await shortTimeoutReplica.waitUntilStored()
      async let texts = replicas[0].streams.texts(after: writer.startID)
      try await waitUntil("the reader waits") {
        replicas[0].store.statistics.waitingReaders == 1
      }
      try await server.pause()
      for number in 2...50 { writer.append("event \(number)") }
      // Timed-out batches are retried. The originals also run later, and must add no duplicates.
      try await waitUntil("a batch has timed out") {
        log.current.contains(where: Self.isUnavailable)
      }
      for number in 51...100 { writer.append("event \(number)") }
      server.resume()
      writer.finish()
      #expect(try await texts == (1...100).map { "event \($0)" })
    }
  }

  @Test func streamsLeaveRoomForOtherKeys() async throws {
    let log = Observed<[String]>([])
    let logger = Logger(label: "test") { _ in RecordingLogHandler(log: log) }
    try await withReplicas(2, logger: logger) { _, replicas in
      let client = replicas[0].client
      try await client.command("CONFIG", "SET", "maxmemory", "12mb")
      let texts = Array(repeating: String(repeating: "x", count: 8 << 10), count: 100)
      var startIDs: [String] = []
      for number in 0..<20 {
        let writer = replicas[number % 2].streams.begin(owner: "ann")
        for text in texts { writer.append(text) }
        writer.finish()
        await writer.waitUntilStored(within: .seconds(60))
        startIDs.append(writer.startID)
      }
      #expect(log.current.contains(where: Self.isUnavailable))
      let otherValue = String(repeating: "y", count: 100 << 10)
      for number in 0..<10 { try await client.command("SET", "\(number)", .string(otherValue)) }
      #expect(try await replicas[1].streams.texts(after: startIDs[0]) == texts)
    }
  }

  @Test func aFillingServerRefusesNewStreamsFirstAndKeepsOpenOnesAlive() async throws {
    try await withReplicas(2) { _, replicas in
      let client = replicas[1].client
      try await client.command("SETRANGE", "other", .integer(20 << 20), "x")
      let open = try await replicas[0].begin(owner: "ann")
      let metadata = try #require(try await client.streamKeys().first { $0.hasSuffix(":about") })
      let text = String(repeating: "x", count: 32 << 10)

      try await client.setMaximumMemory(percentUsed: 75)
      let new = replicas[1].streams.begin(owner: "ann")
      new.append("new")
      await new.waitUntilStored(within: .seconds(60))
      open.append(text)
      try await replicas[0].waitUntilStored()
      #expect(try await client.streamKeys().count { $0.hasSuffix(":about") } == 1)

      try await client.setMaximumMemory(percentUsed: 85)
      try await client.command("HSET", .string(metadata), "lease", "0")
      open.append(text)
      try await waitUntil("the refused batch has renewed the lease") {
        try await client.command("HGET", .string(metadata), "lease").integer != 0
      }
      #expect(try await client.command("HGET", .string(metadata), "last").integer == 1)

      try await client.setMaximumMemory(percentUsed: 50)
      for replica in replicas { try await replica.waitUntilStored() }
      for writer in [open, new] { writer.finish() }
      #expect(try await replicas[1].streams.texts(after: open.startID) == [text, text])
      #expect(try await replicas[0].streams.texts(after: new.startID) == ["new"])
    }
  }

  @Test func streamsAreStoredIfTheServerRefusesINFO() async throws {
    try await withReplicas(1) { _, replicas in
      try await replicas[0].client.command("ACL", "SETUSER", "default", "-info")
      let writer = try await replicas[0].begin(owner: "ann")
      writer.append("one")
      writer.finish()
      #expect(try await replicas[0].streams.texts(after: writer.startID) == ["one"])
    }
  }

  @Test func readersFindTheNewConnection() async throws {
    try await withReplicas(2) { _, replicas in
      let writer = try await replicas[0].begin(owner: "ann")
      async let texts = replicas[1].streams.texts(after: writer.startID)
      for number in 1...5 {
        try await waitUntil("the reader waits") {
          replicas[1].store.statistics.waitingReaders == 1
        }
        try await replicas[0].client.command("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
        writer.append("event \(number)")
      }
      writer.finish()
      #expect(try await texts == (1...5).map { "event \($0)" })
    }
  }

  @Test func anInvalidKeyStateIsAnError() async throws {
    try await withReplicas(1) { _, replicas in
      let writer = try await replicas[0].begin(owner: "ann")
      let id = writer.append("one")
      try await replicas[0].waitUntilStored()
      for key in try await replicas[0].client.streamKeys() {
        try await replicas[0].client.command("SET", .string(key), "something else")
      }
      guard case .unavailable = try await replicas[0].streams.resumeError(of: id) else {
        Issue.record("what cannot be read is not there")
        return
      }
      writer.append("two")
      writer.finish()
    }
  }
}

extension RedisClient {
  /// Sets `maxmemory` so that this much of it is in use.
  fileprivate func setMaximumMemory(percentUsed: Int64) async throws {
    let script = "return tonumber(redis.call('INFO', 'memory'):match('used_memory:(%d+)'))"
    let used = try #require(try await command("EVAL", .string(script), "0").integer)
    try await command("CONFIG", "SET", "maxmemory", .integer(used * 100 / percentUsed))
  }
}

/// Records log messages.
private struct RecordingLogHandler: LogHandler {
  let log: Observed<[String]>
  var metadata: Logger.Metadata = [:]
  var logLevel = Logger.Level.info

  subscript(metadataKey key: String) -> Logger.Metadata.Value? {
    get { metadata[key] }
    set { metadata[key] = newValue }
  }

  func log(event: LogEvent) {
    let message = "\(event.message)"
    log.update { $0.append(message) }
  }
}
