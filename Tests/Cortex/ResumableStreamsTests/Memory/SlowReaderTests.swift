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

  /// A client that receives events directly until it falls too far behind.
  private struct LiveClient {
    let writer: StreamWriter
    let id: String
    var pin: (any ReaderPin)?
    var reader: ResumedEvents.Iterator?
    var lag = 0
    var written = 0
    var read = 0
  }

  @Test func backpressurePreventsEventLoss() async throws {
    let store = MemoryEntryStore(limits: Self.limits)
    let streams = ResumableStreams(store: store)
    var random = SeededRandom(seed: 3)
    var listeners = (0..<200).map { _ in
      let writer = streams.begin(owner: "ann")
      let id = writer.append(Self.event)
      return LiveClient(writer: writer, id: id, pin: writer.pin())
    }
    for _ in 0..<20_000 {
      let index = listeners.indices.randomElement(using: &random) ?? 0
      if Bool.random(using: &random) {
        // Write until backpressure would apply.
        while listeners[index].lag <= min(listeners[index].writer.availableBytes, 100_000) {
          listeners[index].writer.append(Self.event)
          listeners[index].lag += Self.event.utf8.count + 256
          listeners[index].written += 1
        }
      } else if listeners[index].lag > 0 {
        if listeners[index].reader == nil {
          listeners[index].reader = try await streams.events(
            after: listeners[index].id, owner: "ann"
          ).makeAsyncIterator()
          listeners[index].pin = nil
        }
        #expect(try await listeners[index].reader?.next(isolation: nil) != nil)
        listeners[index].lag -= Self.event.utf8.count + 256
        listeners[index].read += 1
      }
      #expect(store.statistics.bytes <= 1 << 20)
    }
    for var listener in listeners {
      listener.writer.finish()
      if listener.reader == nil {
        listener.reader = try await streams.events(after: listener.id, owner: "ann")
          .makeAsyncIterator()
      }
      while try await listener.reader?.next(isolation: nil) != nil { listener.read += 1 }
      #expect(listener.read == listener.written)
    }
    #expect(listeners.reduce(0) { $0 + $1.written } > 5000)
  }
}
