import LocalServers
import NIOCore
import Redis
import ServiceLifecycle
import TestSupport
import Testing

@testable import ResumableStreams

@Suite(.timeLimit(.minutes(5))) struct RedisStreamTests {
  @Test func nothingInRedisCanBeReadWithoutTheID() async throws {
    try await withReplicas(2) { _, replicas in
      let writer = try await replicas[0].begin(owner: "annabel-the-owner")
      var ids: [String] = []
      for number in 0..<50 { ids.append(writer.append("what was said in private \(number)")) }
      async let texts = replicas[1].streams.texts(after: writer.startID, owner: "annabel-the-owner")
      try await replicas[0].waitUntilStored()
      writer.finish()
      #expect(try await texts.count == 50)
      let secret = try #require(EventID(ids[0])).secret
      let plain =
        [
          "what was said in private", "private", "annabel-the-owner", "annabel",
          String(ids[0].prefix(24)), String(ids[0].dropFirst(8).prefix(24)),
        ].map { Array($0.utf8) } + [secret.key, secret.identifier]
      let client = replicas[1].client
      var checked = 0
      for key in try await client.streamKeys() {
        // Check both the serialized value, which may be compressed, and what commands return.
        let dump = try #require(try await client.command("DUMP", .string(key)).bytes)
        var shown = [Array(key.utf8), Array(dump.readableBytesView)]
        switch try await client.command("TYPE", .string(key)).string {
        case "stream":
          shown += try await client.command("XRANGE", .string(key), "-", "+").flattened
        case "hash": shown += try await client.command("HGETALL", .string(key)).flattened
        case "string": shown += try await client.command("GET", .string(key)).flattened
        default: Issue.record("an unexpected key: \(key)")
        }
        for bytes in shown {
          for plain in plain { #expect(!bytes.contains(plain)) }
        }
        checked += shown.count
      }
      #expect(checked > 100)
    }
  }

  @Test func everyKeyHasATimeToLive() async throws {
    var limits = BufferLimits()
    limits.timeToLive = .seconds(100)
    try await withReplicas(2, limits: limits) { _, replicas in
      let writer = try await replicas[0].begin(owner: "ann")
      writer.append("one")
      async let texts = replicas[1].streams.texts(after: writer.startID)
      try await waitUntil("the reader waits") {
        replicas[1].store.statistics.waitingReaders == 1
      }
      writer.append("two")
      try await replicas[0].waitUntilStored()
      writer.finish()
      #expect(try await texts == ["one", "two"])
      for key in try await replicas[0].client.streamKeys() {
        #expect(key.hasPrefix("cortex:stream"))
        let left = try #require(try await replicas[0].client.command("PTTL", .string(key)).integer)
        #expect((1...100_000).contains(left))
      }
    }
  }

  @Test func anExpiredStreamIsGone() async throws {
    var limits = BufferLimits()
    limits.timeToLive = .milliseconds(300)
    try await withReplicas(2, limits: limits) { _, replicas in
      let writer = try await replicas[0].begin(owner: "ann")
      let id = writer.append("one")
      writer.finish()
      try await replicas[0].waitUntilStored()
      try await waitUntil("nothing is left") {
        try await replicas[0].client.streamKeys().isEmpty
      }
      #expect(try await replicas[1].streams.resumeError(of: id) == .gone)
    }
  }

  @Test func tamperedEntriesAreNotDelivered() async throws {
    try await withReplicas(1) { _, replicas in
      let client = replicas[0].client
      let writer = try await replicas[0].begin(owner: "ann")
      for number in 1...3 { writer.append("event \(number)") }
      writer.finish()
      try await replicas[0].waitUntilStored()
      let key = try #require(try await client.streamKeys().first { $0.hasSuffix("}") })
      let entries = try #require(try await client.command("XRANGE", .string(key), "-", "+").array)
      let sealed = try entries.map { try #require($0.array?.last?.array?.last?.bytes) }
      try await client.command("DEL", .string(key))
      for (number, index) in [(1, 0), (2, 2), (3, 1), (4, 3)] {
        try await client.command("XADD", .string(key), "\(number)-0", "e", .bytes(sealed[index]))
      }
      let end = try await replicas[0].streams.events(after: writer.startID, owner: "ann").failure()
      #expect(end.texts == ["event 1"])
      #expect(end.error == .unreadable)
      // A missing entry is not skipped either.
      try await client.command("XDEL", .string(key), "1-0")
      let gone = try await replicas[0].streams.events(after: writer.startID, owner: "ann").failure()
      #expect(gone.texts == [])
      #expect(gone.error == .gone)
    }
  }

  @Test func eventsAreBatchedIntoFewCommands() async throws {
    try await withReplicas(1) { _, replicas in
      let writer = try await replicas[0].begin(owner: "ann")
      for number in 0..<3000 {
        writer.append("token \(number)")
        if number.isMultiple(of: 10) { try await Task.sleep(for: .microseconds(100)) }
      }
      writer.finish()
      try await replicas[0].waitUntilStored()
      #expect(try await replicas[0].streams.texts(after: writer.startID).count == 3000)
      let stats = try await replicas[0].client.command("INFO", "commandstats").string ?? ""
      let calls = stats.split(whereSeparator: \.isNewline).filter { $0.hasPrefix("cmdstat_eval") }
        .compactMap { $0.split(separator: "calls=").last?.prefix { $0 != "," } }
        .compactMap { Int($0) }.reduce(0, +)
      #expect(calls < 300)
    }
  }

  @Test func aGracefulShutdownLosesNothing() async throws {
    try await withReplicas(1) { server, replicas in
      let other = Replica(of: server)
      let services = ServiceGroup(services: [other.client, other.store], logger: .silent)
      let ids = try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { try await services.run() }
        let done = try await other.begin(owner: "ann")
        let left = try await other.begin(owner: "ann")
        for number in 1...1000 {
          done.append("\(number)")
          left.append("\(number)")
        }
        done.finish()
        left.abandon()
        await services.triggerGracefulShutdown()
        try await group.waitForAll()
        return (done.startID, left.startID)
      }
      let texts = (1...1000).map(String.init)
      #expect(try await replicas[0].streams.texts(after: ids.0) == texts)
      let left = try await replicas[0].streams.events(after: ids.1, owner: "ann").failure()
      #expect(left.texts == texts)
      #expect(left.error == .gone)
    }
  }
}

extension RESPValue {
  /// The bytes of all nested strings.
  var flattened: [[UInt8]] {
    if let entries { return entries.flatMap { $0.key.flattened + $0.value.flattened } }
    if let array { return array.flatMap(\.flattened) }
    if let bytes { return [Array(bytes.readableBytesView)] }
    return string.map { [Array($0.utf8)] } ?? []
  }
}
