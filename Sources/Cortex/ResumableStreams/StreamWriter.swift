import Synchronization

/// Writes a streamed response's events to the store (memory or Redis) for resuming.
///
/// Appending never waits for the store. During an outage, events queue up to the per-stream limit;
/// then the oldest are dropped and can no longer be resumed from. Releasing an unfinished writer
/// abandons its stream.
package final class StreamWriter: Sendable {
  private struct State {
    var last: UInt32 = 0
    var isOpen = true
  }

  private let ids: EventIDEncoder
  private let sink: any EntrySink
  private let state = Mutex(State())

  init(_ secret: StreamSecret, owner: String, store: any EntryStore) {
    ids = EventIDEncoder(secret)
    sink = store.open(StreamCipher(secret, owner: owner))
  }

  deinit { abandon() }

  /// The ID that resumes the stream from its first event.
  package var startID: String { ids.id(0) }

  /// The time since a resumed client last read on any replica, or since the stream began. It may be
  /// stale by ten seconds. The original client and stalled clients do not count.
  package var timeSinceReader: Duration { sink.timeSinceReader }

  /// Returns how many events the latest resumed reader has not received, or all if there was none.
  /// May overestimate; poll again for a fresher value.
  package func pollUnreadEvents() -> Int {
    max(0, Int(state.withLock { $0.last }) - Int(sink.pollReaderPosition()))
  }

  /// Appends an event and returns the ID to send with it.
  package func append(_ payload: [UInt8]) -> String {
    let number = state.withLock { state in
      // The last number is reserved for the end marker.
      guard state.isOpen, state.last < .max - 1 else { return state.last }
      state.last += 1
      // Holding the lock preserves order. Sinks only take short locks and never call back.
      sink.append(Entry(number: state.last, payload: payload))
      return state.last
    }
    return ids.id(number)
  }

  /// Marks the stream as complete.
  package func finish() { close(.end) }

  /// Waits up to `limit` for a finished stream to be stored, so that it can be resumed even if this
  /// process exits. Returns early if the store is unavailable.
  package func waitUntilStored(within limit: Duration) async {
    await sink.waitUntilStored(within: limit)
  }

  /// Ends the stream as incomplete. Readers get ``ResumeError/gone``.
  package func abandon() { close(.abandoned) }

  private func close(_ kind: Entry.Kind) {
    state.withLock { state in
      guard state.isOpen else { return }
      state.isOpen = false
      sink.append(Entry(number: state.last + 1, kind: kind, payload: []))
      sink.finish()
    }
  }
}
