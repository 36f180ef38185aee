import ServiceLifecycle

/// Buffers streamed responses, so that a client that reconnects receives the rest exactly once.
package final class ResumableStreams: Service {
  private let store: any EntryStore

  package init(store: any EntryStore) { self.store = store }

  /// Runs the store's background work: writes to Redis, expiry and reader deadlines.
  package func run() async throws { try await store.run() }

  package var statistics: BufferStatistics { store.statistics }

  /// Begins a stream that only `owner` may resume.
  package func begin(owner: String) -> StreamWriter {
    var generator = SystemRandomNumberGenerator()
    return begin(owner: owner, using: &generator)
  }

  /// Begins a stream whose key comes from `generator`.
  package func begin(
    owner: String, using generator: inout some RandomNumberGenerator
  ) -> StreamWriter {
    StreamWriter(.random(using: &generator), owner: owner, store: store)
  }

  /// Returns the stored and future events after the client's `Last-Event-ID`.
  ///
  /// Waits up to 2 s for an unavailable store (plus one command timeout if it hangs), 0.5 s for an
  /// unknown stream, and 3 s for a writer whose lease has expired. An idle writer is awaited
  /// indefinitely.
  ///
  /// - Throws: ``ResumeError``. The sequence throws ``ResumeError/gone`` if the writer dies or
  ///   unread events are evicted.
  package func events(
    after id: String, owner: String
  ) async throws(ResumeError) -> ResumedEvents {
    guard let id = EventID(id) else { throw .invalidID }
    // No event can have a higher number.
    guard id.number < .max else { throw .gone }
    var cursor = StreamCursor(after: id, owner: owner, store: store)
    try await cursor.begin()
    return ResumedEvents(cursor: cursor)
  }
}
