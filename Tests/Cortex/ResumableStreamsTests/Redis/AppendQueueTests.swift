import Testing

@testable import ResumableStreams

@Suite struct AppendQueueTests {
  private static let configuration = AppendQueue.Configuration(
    maximumBytes: 10_000, batchBytes: 4000, batchEntries: 5, delay: .milliseconds(200),
    activeReaderDelay: .milliseconds(20),
    readerTimeout: .seconds(15), heartbeatInterval: .seconds(5), retryTimeout: .seconds(30))

  /// An entry charged at `cost` bytes.
  private static func entry(_ number: UInt32, cost: Int = 1000) -> Entry {
    Entry(number: number, payload: [UInt8](repeating: 0, count: cost - Entry.overhead))
  }

  /// A queue whose first batch has been confirmed.
  private static func createdQueue() throws -> AppendQueue {
    var queue = AppendQueue(configuration: configuration, now: .zero)
    let batch = try #require(queue.take(at: .zero).batch)
    queue.confirm(batch, readerIdleTime: nil, at: .zero)
    return queue
  }

  @Test func theFirstBatchIsSentImmediately() throws {
    var queue = AppendQueue(configuration: Self.configuration, now: .zero)
    let batch = try #require(queue.take(at: .zero).batch)
    #expect(batch.first == 1)
    #expect(batch.entries.isEmpty)
    #expect(!batch.isLast)
    #expect(queue.take(at: .zero).batch == nil)
  }

  @Test func entriesAreBatchedWithoutAReader() throws {
    var queue = try Self.createdQueue()
    queue.append(Self.entry(1, cost: 100), at: .milliseconds(10))
    queue.append(Self.entry(2, cost: 100), at: .milliseconds(150))
    #expect(queue.take(at: .milliseconds(209)).isLater)
    let batch = try #require(queue.take(at: .milliseconds(210)).batch)
    #expect(batch.entries.map(\.number) == [1, 2])
    queue.append(Self.entry(3, cost: 100), at: .milliseconds(211))
    #expect(queue.due() == nil)
    queue.confirm(batch, readerIdleTime: nil, at: .milliseconds(220))
    #expect(queue.stored == 2)
    #expect(queue.bytes == 100)
    #expect(queue.due() == .milliseconds(420))
  }

  @Test func aLongerDelayAppliesOnlyToRoutineBatches() throws {
    var queue = try Self.createdQueue()
    queue.append(Self.entry(1, cost: 100), at: .zero)
    #expect(queue.due(minimumDelay: .milliseconds(50)) == .milliseconds(200))
    #expect(queue.take(at: .milliseconds(999), minimumDelay: .seconds(1)).isLater)
    let batch = try #require(queue.take(at: .seconds(1), minimumDelay: .seconds(1)).batch)
    queue.confirm(batch, readerIdleTime: .zero, at: .seconds(1))
    queue.append(Self.entry(2, cost: 100), at: .seconds(1))
    #expect(queue.due(minimumDelay: .seconds(1)) == .milliseconds(1020))
    queue.finish(at: .seconds(1))
    #expect(queue.due(minimumDelay: .seconds(1)) == .zero)
  }

  @Test func batchesAreSentSoonerWithAReader() throws {
    var queue = try Self.createdQueue()
    queue.append(Self.entry(1, cost: 100), at: .milliseconds(10))
    let batch = try #require(queue.take(at: .milliseconds(210)).batch)
    queue.confirm(batch, readerIdleTime: .milliseconds(100), at: .milliseconds(300))
    #expect(queue.readAt == .milliseconds(200))
    queue.append(Self.entry(2, cost: 100), at: .seconds(1))
    let second = try #require(queue.take(at: .seconds(1)).batch)
    #expect(second.entries.map(\.number) == [2])
    queue.confirm(second, readerIdleTime: .milliseconds(100), at: .milliseconds(1001))
    // Batches still keep a minimum interval.
    queue.append(Self.entry(3, cost: 100), at: .milliseconds(1002))
    #expect(queue.take(at: .milliseconds(1019)).isLater)
    #expect(queue.take(at: .milliseconds(1020)).batch != nil)
  }

  @Test func aLargeBacklogIsSentImmediatelyInBatches() throws {
    var queue = try Self.createdQueue()
    for number in 1...9 as ClosedRange<UInt32> { queue.append(Self.entry(number), at: .zero) }
    var sent: [[UInt32]] = []
    while let batch = queue.take(at: .seconds(sent.count)).batch {
      sent.append(batch.entries.map(\.number))
      queue.confirm(batch, readerIdleTime: .zero, at: .seconds(sent.count))
    }
    #expect(sent == [[1, 2, 3, 4], [5, 6, 7, 8], [9]])
    #expect(queue.bytes == 0)
  }

  @Test func aFailedBatchIsRetried() throws {
    var queue = try Self.createdQueue()
    queue.append(Self.entry(1), at: .zero)
    _ = queue.take(at: .seconds(1))
    queue.append(Self.entry(2), at: .seconds(1))
    queue.fail(at: .seconds(2))
    #expect(queue.take(at: .seconds(2)).isLater)
    #expect(queue.take(at: .seconds(3)).batch?.entries.map(\.number) == [1, 2])
  }

  @Test func writersDoNotWaitDuringAnOutage() throws {
    var queue = try Self.createdQueue()
    queue.append(Self.entry(1), at: .zero)
    queue.finish(at: .zero)
    #expect(!queue.isSettled)
    _ = queue.take(at: .zero)
    queue.fail(at: .seconds(1))
    #expect(queue.isSettled && !queue.isDone)
    let batch = try #require(queue.take(at: .seconds(2)).batch)
    queue.confirm(batch, readerIdleTime: nil, at: .seconds(2))
    #expect(queue.isSettled && queue.isDone)
  }

  @Test func theOldestEntriesAreDroppedDuringAnOutage() throws {
    var queue = try Self.createdQueue()
    for number in 1...4 as ClosedRange<UInt32> { queue.append(Self.entry(number), at: .zero) }
    let batch = try #require(queue.take(at: .seconds(1)).batch)
    for number in 5...13 as ClosedRange<UInt32> { queue.append(Self.entry(number), at: .zero) }
    #expect(queue.bytes == 10_000)
    #expect(queue.lostEvents == 3)
    // A late confirmation is still applied.
    queue.confirm(batch, readerIdleTime: nil, at: .seconds(2))
    #expect(queue.bytes == 9000)
    #expect(queue.take(at: .seconds(2)).batch?.first == 5)
  }

  @Test func anOversizedEventLeavesAReportedGap() throws {
    var queue = try Self.createdQueue()
    queue.append(Self.entry(1), at: .zero)
    queue.append(Self.entry(2, cost: 20_000), at: .zero)
    #expect(queue.bytes == 0)
    let heartbeatInterval = try #require(queue.take(at: .seconds(60)).batch)
    #expect(heartbeatInterval.first == 3)
    #expect(heartbeatInterval.entries.isEmpty)
  }

  @Test func aGapDropsEarlierQueuedEntries() throws {
    var queue = try Self.createdQueue()
    queue.append(Self.entry(1), at: .zero)
    queue.append(Self.entry(3), at: .zero)
    #expect(queue.lostEvents == 2)
    #expect(queue.take(at: .seconds(1)).batch?.first == 3)
  }

  @Test func theEndIsSentImmediatelyAndOnce() throws {
    var queue = try Self.createdQueue()
    for number in 1...6 as ClosedRange<UInt32> { queue.append(Self.entry(number), at: .zero) }
    queue.finish(at: .zero)
    let first = try #require(queue.take(at: .zero).batch)
    #expect(!first.isLast)
    queue.confirm(first, readerIdleTime: nil, at: .zero)
    let last = try #require(queue.take(at: .zero).batch)
    #expect(last.isLast)
    #expect(last.entries.map(\.number) == [5, 6])
    queue.confirm(last, readerIdleTime: nil, at: .zero)
    #expect(queue.isDone)
    #expect(queue.due() == nil)
  }

  @Test func theBatchWithTheEndMarkerIsTheLast() throws {
    var queue = try Self.createdQueue()
    queue.append(Entry(number: 1, kind: .end, payload: []), at: .zero)
    let batch = try #require(queue.take(at: .seconds(1)).batch)
    #expect(batch.isLast)
  }

  @Test func theFinalBatchIsDroppedAfterTheRetryTimeout() throws {
    var queue = try Self.createdQueue()
    queue.append(Self.entry(1), at: .zero)
    queue.finish(at: .zero)
    var now = Duration.zero
    while !queue.isDone, now < .seconds(120) {
      if queue.take(at: now).batch != nil { queue.fail(at: now) }
      now += .milliseconds(50)
    }
    #expect(queue.isDone)
    #expect(now < .seconds(40))
    #expect(queue.bytes == 0)
  }

  @Test func anIdleWriterSendsHeartbeats() throws {
    var queue = try Self.createdQueue()
    #expect(queue.due() == .seconds(5))
    #expect(queue.take(at: .seconds(4)).isNothing)
    #expect(queue.take(at: .seconds(5)).batch?.entries.isEmpty == true)
  }

  @Test func outagesAreReportedOnceEach() {
    var outages = OutageLogThrottle()
    var reports: [Int] = []
    let changes: [(Int, Bool)] = [
      (0, false), (1, true), (2, true), (3, false), (4, true), (5, false), (70, true), (71, false),
    ]
    for (second, isUnavailable) in changes {
      if outages.record(isUnavailable: isUnavailable, at: .seconds(second)) {
        reports.append(second)
      }
    }
    #expect(reports == [1, 3, 70, 71])
  }

  @Test func aBatchWaitsForCapacity() throws {
    var queue = try Self.createdQueue()
    queue.append(Self.entry(1), at: .zero)
    #expect(queue.take(at: .seconds(1), canSend: false).isLater)
    #expect(queue.take(at: .seconds(1)).batch != nil)
  }
}

extension AppendQueue.Decision {
  fileprivate var batch: AppendQueue.Batch? {
    if case .send(let batch) = self { batch } else { nil }
  }
  fileprivate var isLater: Bool { if case .later = self { true } else { false } }
  fileprivate var isNothing: Bool { if case .nothing = self { true } else { false } }
}
