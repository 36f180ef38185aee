import TestSupport
import Testing

@testable import ResumableStreams

/// Slow readers, while the streams together exceed the memory limit.
@Suite(.timeLimit(.minutes(5))) struct SlowReaderTests {
  private static let event = String(repeating: "x", count: 1000)

  private static var limits: BufferLimits {
    var limits = BufferLimits()
    limits.totalBytes = 1 << 20
    return limits
  }

  @Test func pinnedEventsOutliveUnreadStreams() async throws {
    let store = MemoryEntryStore(limits: Self.limits)
    let streams = ResumableStreams(store: store)
    let writers = (0..<6).map { _ in streams.begin(owner: "ann") }
    var readers: [ResumedEvents.Iterator] = []
    for (number, writer) in writers.enumerated() {
      for _ in 0..<100 { writer.append(Self.event) }
      var reader = try await streams.events(after: writer.startID, owner: "ann").makeAsyncIterator()
      #expect(try await reader.next(isolation: nil) != nil)
      readers.append(reader)
      // The other streams stay open.
      if number.isMultiple(of: 2) { writer.finish() }
    }
    let others = (0..<40).map { _ in streams.begin(owner: "bob") }
    for (number, other) in others.enumerated() {
      for _ in 0..<100 {
        other.append(Self.event)
        #expect(store.statistics.bytes <= 1 << 20)
      }
      if number.isMultiple(of: 2) { other.finish() }
    }
    for writer in writers { writer.finish() }
    for var reader in readers {
      var count = 1
      while try await reader.next(isolation: nil) != nil { count += 1 }
      #expect(count == 100)
    }
  }
}
