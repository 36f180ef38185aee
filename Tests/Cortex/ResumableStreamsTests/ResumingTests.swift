import Core
import LocalServers
import TestSupport
import Testing

@testable import ResumableStreams

/// What holds wherever streams lie.
@Suite(.timeLimit(.minutes(5))) struct ResumingTests {
  @Test(arguments: StreamSetting.allCases)
  func resumingAtAnyEventDeliversTheRestExactlyOnce(_ setting: StreamSetting) async throws {
    try await withSides(setting) { sides in
      let count = 40
      let writer = try await sides.begin(owner: "ann")
      try await withThrowingTaskGroup(of: Void.self) { group in
        // One client is cut at each event, and comes back at once or a little later.
        func resume(behind position: Int, _ id: String) {
          group.addTask {
            for _ in 0..<position % 7 { await Task.yield() }
            let expected = (position..<count).map { "event \($0 + 1)" }
            let texts = try await sides.reading.texts(after: id)
            #expect(texts == expected)
          }
        }
        resume(behind: 0, writer.startID)
        for number in 1...count {
          resume(behind: number, writer.append("event \(number)"))
          if number.isMultiple(of: 9) { try await Task.sleep(for: .milliseconds(30)) }
        }
        writer.finish()
        try await group.waitForAll()
      }
    }
  }

  @Test(arguments: StreamSetting.allCases)
  func repeatedResumesDeliverEveryEventOnce(_ setting: StreamSetting) async throws {
    try await withSides(setting) { sides in
      let count = Soak.size(100, soaking: 300)
      let progress = Observed(0)
      let writer = try await sides.begin(owner: "ann")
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
              var iterator = try await sides.reading.events(after: last, owner: "ann")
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
          // So that readers come to the end of what there is.
          if number.isMultiple(of: 20) { try await Task.sleep(for: .milliseconds(5)) }
        }
        writer.finish()
        try await group.waitForAll()
      }
      #expect(progress.current > 5)
    }
  }

  @Test(arguments: StreamSetting.allCases)
  func eventsKeepTheirIDsAndBytes(_ setting: StreamSetting) async throws {
    try await withSides(setting) { sides in
      var random = SeededRandom(seed: 1)
      let payloads = [0, 1, 100, 20_000, 100_000, 3].map { length in
        (0..<length).map { _ in UInt8.random(in: 0...255, using: &random) }
      }
      let writer = try await sides.begin(owner: "ann")
      let ids = payloads.map { writer.append($0) }
      writer.finish()
      var events: [StoredEvent] = []
      for try await event in try await sides.reading.events(after: writer.startID, owner: "ann") {
        events.append(event)
      }
      #expect(events.map(\.payload) == payloads)
      #expect(events.map(\.id) == ids)
      // Behind the last one there is nothing but the end.
      #expect(try await sides.reading.texts(after: ids[5]) == [])
    }
  }

  @Test(arguments: StreamSetting.allCases)
  func invalidForeignAndUnknownIDsGiveDistinctErrors(_ setting: StreamSetting) async throws {
    try await withSides(setting) { sides in
      let writer = try await sides.begin(owner: "ann")
      let id = writer.append("one")
      writer.finish()
      #expect(try await sides.reading.texts(after: writer.startID) == ["one"])
      #expect(try await sides.reading.refusal(of: "evt_1") == .invalidID)
      #expect(try await sides.reading.refusal(of: String(id.dropLast()) + "!") == .invalidID)
      #expect(try await sides.reading.refusal(of: id, owner: "bob") == .wrongOwner)
      #expect(try await sides.reading.refusal(of: id, owner: "") == .wrongOwner)
      var random = SeededRandom(seed: 9)
      let unknown = StreamCipher(.random(using: &random))
      let start = ContinuousClock.now
      #expect(try await sides.reading.refusal(of: unknown.id(1)) == .gone)
      // An ID may arrive before the first batch of its stream, so Redis is asked again.
      if setting != .memory { #expect(start.duration(to: .now) >= .milliseconds(500)) }
      // Of the right stream, but beyond its end.
      let cipher = StreamCipher(try #require(EventID(id)).secret)
      for number in [2, 3, 1000, UInt32.max - 1, .max] {
        #expect(try await sides.reading.refusal(of: cipher.id(number)) == .gone)
      }
    }
  }

  @Test(arguments: StreamSetting.allCases)
  func anAbandonedStreamIsGoneAfterItsLastEvent(_ setting: StreamSetting) async throws {
    try await withSides(setting) { sides in
      let start: String
      do {
        // Let go of without a word.
        let writer = try await sides.begin(owner: "ann")
        writer.append("one")
        writer.append("two")
        start = writer.startID
      }
      let end = try await sides.reading.events(after: start, owner: "ann").failure()
      #expect(end.texts == ["one", "two"])
      #expect(end.error == .gone)
    }
  }

  @Test(arguments: StreamSetting.allCases)
  func aLongStreamIsGoneFromItsBeginning(_ setting: StreamSetting) async throws {
    var limits = BufferLimits()
    limits.streamBytes = 20_000
    try await withSides(setting, limits: limits) { sides in
      let writer = try await sides.begin(owner: "ann")
      let texts = (1...100).map { "\($0) " + String(repeating: "x", count: 500) }
      var ids: [String] = []
      for text in texts {
        ids.append(writer.append(text))
        if ids.count == 50 { try await sides.replica?.waitUntilStored() }
      }
      writer.finish()
      #expect(try await sides.reading.texts(after: ids[79]) == Array(texts[80...]))
      #expect(try await sides.reading.refusal(of: writer.startID) == .gone)
      #expect(try await sides.reading.refusal(of: ids[40]) == .gone)
    }
  }

  @Test(arguments: StreamSetting.allCases)
  func aSilentStreamOutlivesItsTimeToLive(_ setting: StreamSetting) async throws {
    var limits = BufferLimits()
    limits.timeToLive = .milliseconds(500)
    try await withSides(setting, limits: limits) { sides in
      let writer = try await sides.begin(owner: "ann")
      writer.append("one")
      try await sides.replica?.waitUntilStored()
      try await Task.sleep(for: limits.timeToLive * 3)
      writer.append("two")
      var events = try await sides.reading.events(after: writer.startID, owner: "ann")
        .makeAsyncIterator()
      #expect(try await events.next(isolation: nil)?.text == "one")
      #expect(try await events.next(isolation: nil)?.text == "two")
      writer.finish()
    }
  }

  @Test(arguments: StreamSetting.allCases)
  func aReaderThatWaitsCanBeCancelled(_ setting: StreamSetting) async throws {
    try await withSides(setting) { sides in
      let writer = try await sides.begin(owner: "ann")
      writer.append("one")
      let id = writer.startID
      let reader = Task {
        try await sides.reading.events(after: id, owner: "ann").failure()
      }
      try await waitUntil("the reader waits") { sides.reading.statistics.waitingReaders == 1 }
      reader.cancel()
      let end = await reader.result
      // The deadline around it may be the first to notice.
      if case .success(let end) = end { #expect(end.error == .cancelled) }
      try await waitUntil("nobody waits") { sides.reading.statistics.waitingReaders == 0 }
      writer.finish()
    }
  }

  @Test(arguments: StreamSetting.allCases)
  func theWriterKnowsOfReaders(_ setting: StreamSetting) async throws {
    try await withSides(setting) { sides in
      let writer = try await sides.begin(owner: "ann")
      writer.append("one")
      try await waitUntil("nobody has read for a while") {
        writer.timeSinceReader > .milliseconds(500)
      }
      let start = writer.startID
      let readerIdleTime = writer.timeSinceReader
      try await waitUntil("the reader is noticed") {
        _ = try await sides.reading.events(after: start, owner: "ann")
        writer.append("another")
        return writer.timeSinceReader < readerIdleTime
      }
      writer.finish()
    }
  }
}
