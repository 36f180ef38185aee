import Synchronization

/// Writes one stream into the buffer, beside the listener who gets it at once.
///
/// Nothing here waits: the listener is never slowed down by the store. If the store is away, events
/// wait within the limits of one stream; beyond them the oldest are given up, and a listener whose
/// last event was before them cannot resume. A writer that goes away without having finished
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

  /// The id to resume with by a listener who has had no event yet.
  package var startID: String { cipher.id(0) }

  /// How long ago the last sign of a resumed reader was, on any replica; since the beginning if
  /// there was none. A sign may arrive ten seconds late. The listener who gets the stream directly
  /// does not count: whoever serves it knows about it. Nor does a resumed one that takes nothing
  /// from its connection for so long.
  package var timeSinceReader: Duration { sink.timeSinceReader }

  /// How many of the last events the latest resumed reader has yet to get, on any replica; all if
  /// there was none. It may be too many: ask again in a moment.
  package func pollUnreadEvents() -> Int {
    max(0, Int(state.withLock { $0.last }) - Int(sink.pollReaderPosition()))
  }

  /// For a listener who gets the stream directly, but no event from now on: it will read on from the
  /// store, which must not give up before what comes next.
  ///
  /// - Returns: to be held until the listener has begun to read there, or leaves.
  package func pin() -> (any ReaderPin)? {
    store.pin(in: cipher.name, after: state.withLock { $0.last })
  }

  /// How many bytes such a listener may lag behind at the moment. One who is waited for beyond that
  /// loses nothing, however many there are.
  package var availableBytes: Int { store.availableBytes }

  /// Takes the next event, whatever its bytes mean.
  ///
  /// - Returns: the event's id, to be sent with it.
  package func append(_ payload: some Collection<UInt8>) -> String {
    let number = state.withLock { state in
      // The last number is kept for the end.
      guard state.isOpen, state.last < .max - 1 else { return state.last }
      state.last += 1
      // Under the lock for the order's sake; sinks take their own, short one and call nobody.
      put(.event, payload, state.last)
      return state.last
    }
    return cipher.id(number)
  }

  /// The stream is complete: readers come to its end.
  package func finish() { close(.end) }

  /// Waits until the store has all of a finished stream: whoever is told of the end only then can
  /// resume it from anywhere, also if this process is gone the next moment. A store that is away is
  /// not waited for.
  ///
  /// - Parameter limit: returns after that in any case.
  package func waitUntilStored(within limit: Duration) async {
    await withTaskGroup(of: Void.self) { group in
      group.addTask { [sink] in await sink.waitUntilStored() }
      group.addTask { try? await Task.sleep(for: limit) }
      await group.next()
      group.cancelAll()
    }
  }

  /// The stream ends unfinished: readers are told that it is gone.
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
