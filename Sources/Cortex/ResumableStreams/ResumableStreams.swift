import ServiceLifecycle

/// Buffers of streamed answers: a client that lost its connection gets the rest, exactly once, from
/// the event after the last one it has.
///
/// ``begin(owner:)`` for each stream that may be resumed; its writer names every event. A client that
/// comes back with the name of an event gets ``events(after:owner:)``.
package final class ResumableStreams: Service {
  private let store: any EntryStore

  package init(store: any EntryStore) { self.store = store }

  /// Runs the store: without it nothing reaches Redis, nothing expires and nobody is woken in time.
  package func run() async throws { try await store.run() }

  package var statistics: BufferStatistics { store.statistics }

  /// Begins a stream that only `owner` may resume.
  package func begin(owner: String) -> StreamWriter {
    var generator = SystemRandomNumberGenerator()
    return begin(owner: owner, using: &generator)
  }

  /// - Parameter generator: the stream's key comes from it.
  package func begin(
    owner: String, using generator: inout some RandomNumberGenerator
  ) -> StreamWriter {
    let cipher = StreamCipher(.random(using: &generator))
    return StreamWriter(cipher: cipher, owner: cipher.ownerTag(of: owner), store: store)
  }

  /// The events behind the one with this id: first those that are stored, then those that come,
  /// until the stream's end.
  ///
  /// Returns once it is clear that the stream can be continued. Waits for two seconds for a store
  /// that is away (if it stands still, for one command's time-out more), for half a second for a
  /// stream that nobody knows, and for three for a writer that seems to have died.
  ///
  /// - Parameter id: as it came from the client.
  /// - Throws: any ``ResumeError``. So does the sequence, if what was promised cannot be kept:
  ///   ``ResumeError/gone`` if the writer died, or wrote more than is kept while nothing was read. A
  ///   writer that lives is waited for, however long it is silent.
  package func events(
    after id: String, owner: String
  ) async throws(ResumeError) -> ResumedEvents {
    guard let id = EventID(id) else { throw .invalidID }
    // Nothing can follow it.
    guard id.number < .max else { throw .gone }
    let cipher = StreamCipher(id.secret)
    var cursor = StreamCursor(
      store: store, cipher: cipher, owner: cipher.ownerTag(of: owner), position: id.number)
    try await cursor.begin()
    return ResumedEvents(cursor: cursor)
  }
}
