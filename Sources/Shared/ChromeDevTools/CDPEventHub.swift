import Synchronization

/// The source of the DevTools events that a listener receives.
package enum CDPScope: Sendable, Hashable {
  /// The browser or page that the connection was opened to.
  case browser
  /// The DevTools session (an attachment to one page) with this ID.
  case session(String)
}

/// Dispatches events to the listeners of each scope.
final class CDPEventHub: Sendable {
  /// Callbacks, which the client's receive loop calls one at a time.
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

  /// Adds a listener and returns the ID for removing it.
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
