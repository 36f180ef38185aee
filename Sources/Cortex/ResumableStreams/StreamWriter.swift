import Synchronization

/// Encrypts a streamed response's events and writes them to the store (memory or Redis) for
/// resuming.
///
/// Appending never waits for the store. During an outage, events queue up to the per-stream limit;
/// then the oldest are dropped and can no longer be resumed from. Releasing an unfinished writer
/// abandons its stream.
package final class StreamWriter: Sendable {
  private struct State {
    var last: UInt32 = 0
    var isOpen = true
  }

  private let cipher: StreamCipher
  private let owner: OwnerTag
  private let store: any EntryStore
  private let sink: any EntrySink
  private let state = Mutex(State())

  init(cipher: StreamCipher, owner: OwnerTag, store: any EntryStore) {
    self.cipher = cipher
    self.owner = owner
    self.store = store
    sink = store.open(cipher.name, owner: owner)
  }

  deinit { abandon() }

  /// The ID that resumes the stream from its first event.
  package var startID: String { cipher.id(0) }

  /// The time since a resumed client last read on any replica, or since the stream began. It may be
  /// stale by ten seconds. The original client and stalled clients do not count.
  package var timeSinceReader: Duration { sink.timeSinceReader }

  /// Returns how many events the latest resumed reader has not received, or all if there was none.
  /// May overestimate; poll again for a fresher value.
  package func pollUnreadEvents() -> Int {
    max(0, Int(state.withLock { $0.last }) - Int(sink.pollReaderPosition()))
  }

  /// Protects all future events from eviction, for a client that is about to read from the store.
  ///
  /// - Returns: A token to keep until the client has started reading or disconnects.
  package func pin() -> (any ReaderPin)? {
    store.pin(in: cipher.name, after: state.withLock { $0.last })
  }

  /// How many bytes such a client may lag behind. Apply backpressure beyond that to prevent event
  /// loss.
  package var availableBytes: Int { store.availableBytes }

  /// Appends an event and returns the ID to send with it.
  package func append(_ payload: some Collection<UInt8>) -> String {
    let number = state.withLock { state in
      // The last number is reserved for the end marker.
      guard state.isOpen, state.last < .max - 1 else { return state.last }
      state.last += 1
      // Holding the lock preserves order. Sinks only take short locks and never call back.
      put(.event, payload, state.last)
      return state.last
    }
    return cipher.id(number)
  }

  /// Marks the stream as complete.
  package func finish() { close(.end) }

  /// Waits up to `limit` for a finished stream to be stored, so that it can be resumed even if this
  /// process exits. Returns early if the store is unavailable.
  package func waitUntilStored(within limit: Duration) async {
    await withTaskGroup(of: Void.self) { group in
      group.addTask { [sink] in await sink.waitUntilStored() }
      group.addTask { try? await Task.sleep(for: limit) }
      await group.next()
      group.cancelAll()
    }
  }

  /// Ends the stream as incomplete. Readers get ``ResumeError/gone``.
  package func abandon() { close(.abandoned) }

  private func close(_ kind: EntryKind) {
    state.withLock { state in
      guard state.isOpen else { return }
      state.isOpen = false
      put(kind, [], state.last + 1)
      sink.finish()
    }
  }

  private func put(_ kind: EntryKind, _ payload: some Collection<UInt8>, _ number: UInt32) {
    if let entry = cipher.seal(kind, payload, number: number, owner: owner) { sink.append(entry) }
  }
}
