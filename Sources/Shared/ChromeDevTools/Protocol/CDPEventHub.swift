import Synchronization

/// Whose events are wanted.
package enum CDPScope: Sendable, Hashable {
  /// Those of the browser itself.
  case browser
  /// Those of one session.
  case session(String)
}

/// Who is told of events.
final class CDPEventHub: Sendable {
  /// What is told; called by the client's reader, one after the other.
  struct Listener: Sendable {
    let receive: @Sendable (CDPEvent) -> Void
    let end: @Sendable (CDPError) -> Void
  }

  private struct State {
    var lastID: UInt64 = 0
    var listeners: [CDPScope: [UInt64: Listener]] = [:]
    var end: CDPError?
  }

  private let state = Mutex(State())

  /// - Returns: a number to remove it with.
  func add(_ listener: Listener, to scope: CDPScope) -> UInt64 {
    let (id, end) = state.withLock { state in
      state.lastID += 1
      if state.end == nil { state.listeners[scope, default: [:]][state.lastID] = listener }
      return (state.lastID, state.end)
    }
    if let end { listener.end(end) }
    return id
  }

  func remove(_ id: UInt64, from scope: CDPScope) {
    state.withLock { state in
      state.listeners[scope]?[id] = nil
      if state.listeners[scope]?.isEmpty == true { state.listeners[scope] = nil }
    }
  }

  func publish(_ event: CDPEvent) {
    let scope = event.session.map { CDPScope.session($0) } ?? .browser
    let listeners = state.withLock { $0.listeners[scope] }
    for listener in (listeners ?? [:]).values { listener.receive(event) }
  }

  func endSession(_ session: String, _ error: CDPError) {
    let listeners = state.withLock { $0.listeners.removeValue(forKey: .session(session)) }
    for listener in (listeners ?? [:]).values { listener.end(error) }
  }

  func end(_ error: CDPError) {
    let scopes = state.withLock { state in
      if state.end == nil { state.end = error }
      defer { state.listeners = [:] }
      return state.listeners.values
    }
    for listeners in scopes { for listener in listeners.values { listener.end(error) } }
  }
}
