import Core
import Synchronization

/// Tracks an etcd watch's revision across reconnects, and reassembles fragmented responses.
final class WatchProgress: Sendable {
  /// What one response means for the watch.
  enum Step {
    case started
    /// A fragment of a larger response, or a progress notification.
    case incomplete
    case events([EtcdEvent])
    case ended
  }

  private struct State {
    var next: Int64?
    var pending: [EtcdEvent] = []
    var end: AttemptFailure?
    var lastResponse: Duration
  }

  private let time: any TimeSource
  private let state: Mutex<State>

  init(next: Int64?, time: any TimeSource) {
    self.time = time
    state = Mutex(State(next: next, lastResponse: time.now))
  }

  var lastResponse: Duration { state.withLock { $0.lastResponse } }
  /// Why the server ended the last stream.
  var end: AttemptFailure? { state.withLock { $0.end } }

  /// Resets the state for a new stream and returns its start revision, or 0 for the current one.
  func begin() -> Int64 {
    state.withLock { state in
      state.pending = []
      state.end = nil
      return state.next ?? 0
    }
  }

  func process(_ response: Etcdserverpb_WatchResponse) -> Step {
    state.withLock { state in
      state.lastResponse = time.now
      if response.canceled || response.compactRevision != 0 {
        state.end = Self.cancellationReason(response)
        return .ended
      }
      if response.created {
        // Pin the revision, so that a reconnect does not miss changes.
        if state.next == nil { state.next = response.header.revision + 1 }
        return .started
      }
      state.pending += response.events.map(EtcdEvent.init)
      guard !response.fragment, let last = state.pending.last else { return .incomplete }
      defer { state.pending = [] }
      state.next = last.revision + 1
      return .events(state.pending)
    }
  }

  private static func cancellationReason(_ response: Etcdserverpb_WatchResponse) -> AttemptFailure {
    if response.compactRevision != 0 {
      return AttemptFailure(
        .permanent(.compacted(oldest: response.compactRevision)),
        "the revision was compacted; the oldest available is \(response.compactRevision)",
        mayHaveRun: false)
    }
    let reason = response.cancelReason
    if reason.contains("permission denied") {
      return AttemptFailure(.permanent(.denied), reason, mayHaveRun: false)
    }
    if reason.contains("auth token") || reason.contains("user name is empty") {
      return AttemptFailure(.tokenRejected, reason, mayHaveRun: false)
    }
    return AttemptFailure(
      .transient, reason.isEmpty ? "the server cancelled the watch" : reason, mayHaveRun: false)
  }
}
