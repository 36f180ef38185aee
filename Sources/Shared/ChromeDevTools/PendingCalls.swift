import JSON
import Synchronization

/// The DevTools commands of a ``CDPClient`` that are waiting for a reply, keyed by command ID.
final class PendingCalls: Sendable {
  typealias Call = PendingResult<JSONNode>

  private struct Entry {
    let method: String
    let session: String?
    let call: Call
  }

  private struct State {
    var lastID = 0
    var entries: [Int: Entry] = [:]
    var end: CDPError?
  }

  private let limit: Int
  private let state = Mutex(State())

  init(limit: Int) { self.limit = limit }

  var count: Int { state.withLock { $0.entries.count } }

  func add(_ method: String, session: String?) throws(CDPError) -> (id: Int, call: Call) {
    try state.withLock { state throws(CDPError) in
      if let end = state.end { throw end }
      guard state.entries.count < limit else {
        throw CDPError(
          .tooManyPending, "\(method): \(limit) commands are already pending")
      }
      state.lastID += 1
      let call = Call()
      state.entries[state.lastID] = Entry(method: method, session: session, call: call)
      return (state.lastID, call)
    }
  }

  func remove(_ id: Int) {
    state.withLock { state in _ = state.entries.removeValue(forKey: id) }
  }

  /// Completes a call. A reply to an unknown or abandoned call is dropped.
  func receive(id: Int, _ reply: Result<JSONNode, CDPMessage.ErrorReply>) {
    guard let entry = state.withLock({ $0.entries.removeValue(forKey: id) }) else { return }
    entry.call.finish(
      reply.mapError { CDPError(.refused(code: $0.code), "\(entry.method): \($0.message)") })
  }

  /// Fails the pending calls of one DevTools session (an attachment to one page).
  func endSession(_ session: String, _ kind: CDPError.Kind, _ reason: String) {
    let entries = state.withLock { state in
      let ended = state.entries.filter { $0.value.session == session }
      for id in ended.keys { state.entries[id] = nil }
      return ended.values
    }
    for entry in entries {
      entry.call.finish(.failure(CDPError(kind, "\(entry.method): \(reason)")))
    }
  }

  /// Fails all pending and future calls.
  func end(_ error: CDPError) {
    let entries = state.withLock { state in
      if state.end == nil { state.end = error }
      defer { state.entries = [:] }
      return state.entries.values
    }
    for entry in entries {
      entry.call.finish(
        .failure(CDPError(error.kind, "\(entry.method): \(error.message)", cause: error.cause)))
    }
  }
}
