import Core
import LocalServers
import Synchronization
import TestSupport
import Testing

@testable import ResumableStreams

/// Expiry and reader deadlines, driven by a manual clock.
@Suite(.timeLimit(.minutes(5))) struct ExpiryTests {
  private func withMemory(
    _ body: (MemoryEntryStore, ManualTime) async throws -> Void
  ) async throws {
    let clock = ManualTime(.zero)
    let store = MemoryEntryStore(clock: clock)
    try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      group.addTask { try await store.run() }
      try await body(store, clock)
    }
  }

  @Test func aReaderWaitsForAsLongAsTheWriterLives() async throws {
    try await withMemory { store, clock in
      let streams = ResumableStreams(store: store)
      func pass(_ duration: Duration) async throws {
        let end = clock.now + duration
        while clock.now < end {
          try await waitUntil("the reader waits") { store.statistics.waitingReaders == 1 }
          clock.advance(by: .seconds(4))
        }
      }
      let start: String
      let end: Task<(texts: [String], error: ResumeError?), any Error>
      do {
        let writer = streams.begin(owner: "ann")
        start = writer.startID
        end = Task { try await streams.events(after: start, owner: "ann").failure() }
        // Each step exceeds the time to live.
        for number in 1...3 {
          try await pass(.seconds(320))
          writer.append("event \(number)")
        }
        try await pass(.seconds(320))
        withExtendedLifetime(writer) {}
      }
      // Releasing the writer ends the stream at once, without advancing the clock.
      let result = try await end.value
      #expect(result.texts == ["event 1", "event 2", "event 3"])
      #expect(result.error == .gone)
    }
  }

  @Test func aFinishedStreamIsGoneAfterItsTimeToLive() async throws {
    try await withMemory { store, clock in
      let streams = ResumableStreams(store: store)
      let writer = streams.begin(owner: "ann")
      let id = writer.append("one")
      // An open stream does not expire.
      clock.advance(by: .seconds(1000))
      writer.finish()
      clock.advance(by: .seconds(299))
      #expect(try await streams.texts(after: writer.startID) == ["one"])
      clock.advance(by: .seconds(1))
      #expect(try await streams.resumeError(of: id) == .gone)
      try await waitUntil("nothing is left") {
        clock.advance(by: .seconds(1))
        return store.statistics.bytes == 0
      }
    }
  }

  @Test func streamsExpireInTheOrderTheyEnded() async throws {
    var limits = BufferLimits()
    limits.totalBytes = 20_000
    limits.streamBytes = 6000
    let store = MemoryEntryStore(limits: limits)
    let streams = ResumableStreams(store: store)
    var ids: [String] = []
    for number in 0..<6 {
      let writer = streams.begin(owner: "ann")
      for _ in 0..<4 { writer.append(String(repeating: "\(number)", count: 1000)) }
      writer.finish()
      ids.append(writer.startID)
      #expect(store.statistics.bytes <= 20_000)
    }
    var isKept: [Bool] = []
    for id in ids { isKept.append((try? await streams.texts(after: id).count) == 4) }
    #expect(isKept == [false, false, true, true, true, true])
    #expect(try await streams.resumeError(of: ids[0]) == .gone)
    #expect(store.statistics.openStreams == 0)
  }

  @Test func readersAreWokenByEventsAlone() async throws {
    // The clock never advances, so a reader that misses a wakeup hangs.
    let streams = ResumableStreams(store: MemoryEntryStore(clock: ManualTime(.zero)))
    try await withThrowingTaskGroup(of: [String].self) { group in
      for _ in 0..<50 {
        let writer = streams.begin(owner: "ann")
        let start = writer.startID
        for _ in 0..<4 { group.addTask { try await streams.texts(after: start) } }
        group.addTask {
          for number in 1...20 {
            writer.append("\(number)")
            await Task.yield()
          }
          writer.finish()
          return (1...20).map(String.init)
        }
      }
      for try await texts in group { #expect(texts == (1...20).map(String.init)) }
    }
  }

  @Test func waitersExpireAtTheirDeadline() async throws {
    let waiters = EntryWaiters()
    let name = StreamName(text: "a")
    try await withThrowingTaskGroup(of: Int.self) { group in
      for number in 1...100 {
        group.addTask {
          try await waiters.wait(
            for: name, after: UInt32(number), until: .seconds(number)
          ) { false }
          return number
        }
      }
      try await waitUntil("all wait") { waiters.count == 100 }
      waiters.expire(at: .seconds(10))
      waiters.wake(name, upTo: 21)
      var woken: [Int] = []
      for _ in 0..<20 { woken.append(try await group.next() ?? 0) }
      #expect(woken.sorted() == Array(1...20))
      #expect(waiters.count == 80)
      group.cancelAll()
      while let result = await group.nextResult() {
        #expect(throws: ResumeError.cancelled) { try result.get() }
      }
      #expect(waiters.count == 0)
    }
    // Returns at once if the entry already exists.
    try await waiters.wait(for: name, after: 1, until: .seconds(1)) { true }
    #expect(waiters.count == 0)
  }
}
