import Core
import LocalServers
import TestSupport
import Testing

@testable import ResumableStreams

/// Behavior that all stores share.
@Suite(.timeLimit(.minutes(5))) struct ResumingTests {
  @Test(arguments: StoreBackend.allCases)
  func resumingAtAnyEventDeliversTheRestExactlyOnce(_ backend: StoreBackend) async throws {
    try await withEndpoints(backend) { endpoints in
      let count = 40
      let writer = try await endpoints.begin(owner: "ann")
      try await withThrowingTaskGroup(of: Void.self) { group in
        // At each event, one client disconnects and resumes at once or shortly after.
        func resume(after position: Int, _ id: String) {
          group.addTask {
            for _ in 0..<position % 7 { await Task.yield() }
            let expected = (position..<count).map { "event \($0 + 1)" }
            let texts = try await endpoints.reading.texts(after: id)
            #expect(texts == expected)
          }
        }
        resume(after: 0, writer.startID)
        for number in 1...count {
          resume(after: number, writer.append("event \(number)"))
          if number.isMultiple(of: 9) { try await Task.sleep(for: .milliseconds(30)) }
        }
        writer.finish()
        try await group.waitForAll()
      }
    }
  }

  @Test(arguments: StoreBackend.allCases)
  func repeatedResumesDeliverEveryEventOnce(_ backend: StoreBackend) async throws {
    try await withEndpoints(backend) { endpoints in
      let count = Soak.size(100, soaking: 300)
      let progress = Observed(0)
      let writer = try await endpoints.begin(owner: "ann")
      let start = writer.startID
      try await withThrowingTaskGroup(of: Void.self) { group in
        for seed in 0..<5 as Range<UInt64> {
          group.addTask {
            var random = SeededRandom(seed: seed)
            var last = start
            var texts: [String] = []
            var hasEnded = false
            while !hasEnded {
              var left = Int.random(in: 1...40, using: &random)
              var iterator = try await endpoints.reading.events(after: last, owner: "ann")
                .makeAsyncIterator()
              while left > 0, !hasEnded {
                guard let event = try await iterator.next(isolation: nil) else {
                  hasEnded = true
                  break
                }
                texts.append(event.text)
                last = event.id
                left -= 1
              }
              progress.update { $0 += 1 }
            }
            #expect(texts == (1...count).map { "event \($0)" })
          }
        }
        for number in 1...count {
          _ = writer.append("event \(number)")
          // Let the readers catch up.
          if number.isMultiple(of: 20) { try await Task.sleep(for: .milliseconds(5)) }
        }
        writer.finish()
        try await group.waitForAll()
      }
      #expect(progress.current > 5)
    }
  }

  @Test(arguments: StoreBackend.allCases)
  func eventsKeepTheirIDsAndBytes(_ backend: StoreBackend) async throws {
    try await withEndpoints(backend) { endpoints in
      var random = SeededRandom(seed: 1)
      let payloads = [0, 1, 100, 20_000, 100_000, 3].map { length in
        (0..<length).map { _ in UInt8.random(in: 0...255, using: &random) }
      }
      let writer = try await endpoints.begin(owner: "ann")
      let ids = payloads.map { writer.append($0) }
      writer.finish()
      var events: [StoredEvent] = []
      for try await event in try await endpoints.reading.events(after: writer.startID, owner: "ann")
      {
        events.append(event)
      }
      #expect(events.map(\.payload) == payloads)
      #expect(events.map(\.id) == ids)
      // Resuming after the last event returns no events.
      #expect(try await endpoints.reading.texts(after: ids[5]) == [])
    }
  }

  @Test(arguments: StoreBackend.allCases)
  func invalidForeignAndUnknownIDsGiveDistinctErrors(_ backend: StoreBackend) async throws {
    try await withEndpoints(backend) { endpoints in
      let writer = try await endpoints.begin(owner: "ann")
      let id = writer.append("one")
      writer.finish()
      #expect(try await endpoints.reading.texts(after: writer.startID) == ["one"])
      #expect(try await endpoints.reading.resumeError(of: "evt_1") == .invalidID)
      #expect(
        try await endpoints.reading.resumeError(of: String(id.dropLast()) + "!") == .invalidID)
      #expect(try await endpoints.reading.resumeError(of: id, owner: "bob") == .wrongOwner)
      #expect(try await endpoints.reading.resumeError(of: id, owner: "") == .wrongOwner)
      var random = SeededRandom(seed: 9)
      let unknown = EventIDEncoder(.random(using: &random))
      let start = ContinuousClock.now
      #expect(try await endpoints.reading.resumeError(of: unknown.id(1)) == .gone)
      // An ID may arrive before the first batch of its stream, so the read is retried.
      if backend != .memory { #expect(start.duration(to: .now) >= .milliseconds(500)) }
      // Valid IDs beyond the end of the stream.
      let ids = EventIDEncoder(try #require(EventID(id)).secret)
      for number in [2, 3, 1000, UInt32.max - 1, .max] {
        #expect(try await endpoints.reading.resumeError(of: ids.id(number)) == .gone)
      }
    }
  }

  @Test(arguments: StoreBackend.allCases)
  func anAbandonedStreamIsGoneAfterItsLastEvent(_ backend: StoreBackend) async throws {
    try await withEndpoints(backend) { endpoints in
      let start: String
      do {
        // Release the writer without finishing it.
        let writer = try await endpoints.begin(owner: "ann")
        writer.append("one")
        writer.append("two")
        start = writer.startID
      }
      let end = try await endpoints.reading.events(after: start, owner: "ann").failure()
      #expect(end.texts == ["one", "two"])
      #expect(end.error == .gone)
    }
  }

  @Test(arguments: StoreBackend.allCases)
  func aLongStreamLosesItsOldestEvents(_ backend: StoreBackend) async throws {
    var limits = BufferLimits()
    limits.streamBytes = 20_000
    try await withEndpoints(backend, limits: limits) { endpoints in
      let writer = try await endpoints.begin(owner: "ann")
      let texts = (1...100).map { "\($0) " + String(repeating: "x", count: 500) }
      var ids: [String] = []
      for text in texts {
        ids.append(writer.append(text))
        if ids.count == 50 { try await endpoints.replica?.waitUntilStored() }
      }
      writer.finish()
      #expect(try await endpoints.reading.texts(after: ids[79]) == Array(texts[80...]))
      #expect(try await endpoints.reading.resumeError(of: writer.startID) == .gone)
      #expect(try await endpoints.reading.resumeError(of: ids[40]) == .gone)
    }
  }

  @Test(arguments: StoreBackend.allCases)
  func anIdleOpenStreamOutlivesItsTimeToLive(_ backend: StoreBackend) async throws {
    var limits = BufferLimits()
    limits.timeToLive = .milliseconds(500)
    try await withEndpoints(backend, limits: limits) { endpoints in
      let writer = try await endpoints.begin(owner: "ann")
      writer.append("one")
      try await endpoints.replica?.waitUntilStored()
      try await Task.sleep(for: limits.timeToLive * 3)
      writer.append("two")
      var events = try await endpoints.reading.events(after: writer.startID, owner: "ann")
        .makeAsyncIterator()
      #expect(try await events.next(isolation: nil)?.text == "one")
      #expect(try await events.next(isolation: nil)?.text == "two")
      writer.finish()
    }
  }

  @Test(arguments: StoreBackend.allCases)
  func aReaderThatWaitsCanBeCancelled(_ backend: StoreBackend) async throws {
    try await withEndpoints(backend) { endpoints in
      let writer = try await endpoints.begin(owner: "ann")
      writer.append("one")
      let id = writer.startID
      let reader = Task {
        try await endpoints.reading.events(after: id, owner: "ann").failure()
      }
      try await waitUntil("the reader waits") { endpoints.reading.statistics.waitingReaders == 1 }
      reader.cancel()
      let end = await reader.result
      // The enclosing deadline may observe the cancellation first.
      if case .success(let end) = end { #expect(end.error == .cancelled) }
      try await waitUntil("nobody waits") { endpoints.reading.statistics.waitingReaders == 0 }
      writer.finish()
    }
  }

  @Test(arguments: StoreBackend.allCases)
  func theWriterSeesReaderActivity(_ backend: StoreBackend) async throws {
    try await withEndpoints(backend) { endpoints in
      let writer = try await endpoints.begin(owner: "ann")
      writer.append("one")
      try await waitUntil("nobody has read for a while") {
        writer.timeSinceReader > .milliseconds(500)
      }
      let start = writer.startID
      let readerIdleTime = writer.timeSinceReader
      try await waitUntil("the reader is noticed") {
        _ = try await endpoints.reading.events(after: start, owner: "ann")
        writer.append("another")
        return writer.timeSinceReader < readerIdleTime
      }
      writer.finish()
    }
  }
}
