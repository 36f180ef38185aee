import Core
import LocalServers
import Redis
import TestSupport
import Testing

@testable import ResumableStreams

@Suite(.timeLimit(.minutes(5))) struct RedisReadingTests {
  @Test func aReaderIsNotLeftWaitingForAWriterThatDied() async throws {
    try await withReplicas(1, configuration: .lease(.seconds(3))) { server, replicas in
      let other = Replica(of: server, configuration: .lease(.seconds(3)))
      let writing = Task { try await other.run() }
      defer { writing.cancel() }
      let writer = try await other.begin(owner: "ann")
      let id = writer.append("one")
      try await other.waitUntilStored()
      let events = try await replicas[0].streams.events(after: writer.startID, owner: "ann")
      async let end = events.failure()
      // Longer than the lease plus the 3 s grace period: readers keep waiting for an idle writer.
      try await Task.sleep(for: .seconds(7))
      writer.append("two")
      try await other.waitUntilStored()
      // Simulate a crash: no end marker reaches Redis.
      writing.cancel()
      let result = try await end
      #expect(result.texts == ["one", "two"])
      #expect(result.error == .gone)
      // Stored events are still delivered. The stream then fails.
      let rest = try await replicas[0].streams.events(after: id, owner: "ann").failure()
      #expect(rest.texts == ["two"])
      #expect(rest.error == .gone)
      let last = try #require(EventID(id)).secret
      #expect(try await replicas[0].streams.resumeError(of: EventIDEncoder(last).id(2)) == .gone)
    }
  }

  @Test func readersAreWokenByEventsAlone() async throws {
    // With this lease, readers do not poll during the test.
    try await withReplicas(3, configuration: .lease(.seconds(36_000))) { _, replicas in
      let received = Observed<[Int]>([0, 0, 0])
      let writer = try await replicas[0].begin(owner: "ann")
      let start = writer.startID
      try await withThrowingTaskGroup(of: Void.self) { group in
        for (index, replica) in replicas.enumerated() {
          group.addTask {
            for try await _ in try await replica.streams.events(after: start, owner: "ann") {
              received.update { $0[index] += 1 }
            }
          }
        }
        for number in 1...50 {
          writer.append("event \(number)")
          try await withDeadline(.seconds(60), "all have event \(number)") {
            _ = try await received.first { $0.allSatisfy { $0 == number } ? true : nil }
          }
        }
        writer.finish()
        try await group.waitForAll()
      }
    }
  }

  @Test func readersOfManyStreamsAreWoken() async throws {
    try await withReplicas(2, configuration: .lease(.seconds(36_000))) { _, replicas in
      var writers: [StreamWriter] = []
      for _ in 0..<20 { writers.append(try await replicas[0].begin(owner: "ann")) }
      try await withThrowingTaskGroup(of: [String].self) { group in
        for start in writers.map(\.startID) {
          group.addTask { try await replicas[1].streams.texts(after: start) }
        }
        for number in 1...3 {
          try await waitUntil("all readers wait") {
            replicas[1].store.statistics.waitingReaders == 20
          }
          for writer in writers { writer.append("event \(number)") }
        }
        for writer in writers { writer.finish() }
        for try await texts in group { #expect(texts == ["event 1", "event 2", "event 3"]) }
      }
    }
  }

  @Test func aReaderThatDoesNotReadHoldsOnePage() async throws {
    var limits = BufferLimits()
    limits.pageBytes = 5000
    try await withReplicas(1, limits: limits) { _, replicas in
      let writer = try await replicas[0].begin(owner: "ann")
      for _ in 0..<100 { writer.append(String(repeating: "x", count: 900)) }
      writer.append(String(repeating: "y", count: 9000))
      try await replicas[0].waitUntilStored()
      let id = try #require(EventID(writer.startID))
      let cipher = StreamCipher(id.secret, owner: "ann")
      for position in [0, 50, 99] as [UInt32] {
        let page = try await replicas[0].store.read(
          cipher, after: position)
        #expect(page.entries.first?.number == position + 1)
        #expect(page.entries.reduce(0) { $0 + $1.payload.count } <= 5000)
      }
      let long = try await replicas[0].store.read(
        cipher, after: 100)
      #expect(long.entries.map(\.number) == [101])
      writer.finish()
    }
  }

  @Test func waitingReadersSendFewCommands() async throws {
    try await withReplicas(2) { _, replicas in
      let writer = try await replicas[0].begin(owner: "ann")
      let start = writer.startID
      try await withThrowingTaskGroup(of: [String].self) { group in
        for _ in 0..<50 { group.addTask { try await replicas[1].streams.texts(after: start) } }
        try await waitUntil("all readers wait") {
          replicas[1].store.statistics.waitingReaders == 50
        }
        try await replicas[1].client.command("CONFIG", "RESETSTAT")
        try await Task.sleep(for: .seconds(2))
        let stats = try await replicas[1].client.command("INFO", "stats").string ?? ""
        let commands = stats.split(whereSeparator: \.isNewline)
          .first { $0.hasPrefix("total_commands_processed:") }
          .flatMap { Int($0.drop { $0 != ":" }.dropFirst()) }
        // Commands within scripts count too, so polling by every reader would add hundreds.
        #expect(try #require(commands) < 100)
        writer.append("one")
        writer.finish()
        for try await texts in group { #expect(texts == ["one"]) }
      }
    }
  }
}
