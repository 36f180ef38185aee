import Core
import Synchronization

/// One client's use of a browser. It tracks the client's WebSocket connections and enforces the
/// timeouts.
final class Session: Sendable {
  /// Tells a connection to close, with a code and a reason.
  typealias CloseHandler = @Sendable (_ code: UInt16, _ reason: String) -> Void

  struct State: Sendable {
    /// The value is nil while a connection's handshake is in progress.
    var connections: [Int: CloseHandler?] = [:]
    var lastConnectionID = 0
    /// Whether a handshake has ever succeeded.
    var wasConnected = false
    /// When a connection was last added or removed, or the session started.
    var lastChange = ContinuousClock.now
    var end: SessionEndReason?
  }

  /// The unguessable ID that appears in URLs.
  let id: String
  let owner: SessionOwner
  let allocation: BrowserAllocation
  /// The memory that large DevTools commands may hold, across all connections.
  let commandBudget: ByteBudget
  let startTime = ContinuousClock.now
  private let state = Observed(State())
  /// When the last message came, from either side, in nanoseconds since `startTime`.
  private let lastMessage = Atomic<UInt64>(0)

  init(id: String, owner: SessionOwner, allocation: BrowserAllocation, maximumCommandBytes: Int) {
    self.id = id
    self.owner = owner
    self.allocation = allocation
    commandBudget = ByteBudget(limit: maximumCommandBytes)
  }

  /// Why the session ended, or nil while it is active.
  var end: SessionEndReason? { state.current.end }

  /// Ends the session. Only the first reason is kept.
  func end(_ end: SessionEndReason) {
    state.update { state in
      if state.end == nil { state.end = end }
    }
  }

  // MARK: Connections

  /// Counts a connection from the start of its handshake, so that the session waits for it.
  ///
  /// - Returns: The ID to pass to ``detach(_:)``, or nil if the session has ended.
  func reserve() -> Int? {
    state.update { state in
      guard state.end == nil else { return nil }
      state.lastConnectionID += 1
      state.connections.updateValue(nil, forKey: state.lastConnectionID)
      state.lastChange = .now
      return state.lastConnectionID
    }
  }

  /// Completes a reserved connection. Returns false if the session has ended.
  func attach(_ id: Int, onClose: @escaping CloseHandler) -> Bool {
    state.update { state in
      guard state.end == nil else { return false }
      state.connections.updateValue(onClose, forKey: id)
      state.wasConnected = true
      return true
    }
  }

  /// Removes a connection. After the last one, the reconnect timeout starts; a session that no
  /// client has used yet ends at once.
  func detach(_ id: Int) {
    state.update { state in
      state.connections.removeValue(forKey: id)
      state.lastChange = .now
      if state.connections.isEmpty, !state.wasConnected, state.end == nil { state.end = .left }
    }
  }

  /// Ends the session if it has no connection.
  func endIfDetached(_ end: SessionEndReason) {
    state.update { state in
      if state.connections.isEmpty, state.end == nil { state.end = end }
    }
  }

  /// Resets the idle timeout. Called for messages in either direction.
  func recordActivity() {
    lastMessage.store(
      UInt64((ContinuousClock.now - startTime) / .nanoseconds(1)), ordering: .relaxed)
  }

  // MARK: Timeouts

  /// Enforces the timeouts until the session ends, then closes its connections and returns the
  /// reason.
  func supervise(_ limits: SessionLimits) async -> SessionEndReason {
    while end == nil {
      // Decided under the lock, so that a client that returns at the last moment is not cut off.
      let (deadline, snapshot) = state.update { [self] state -> (ContinuousClock.Instant, State) in
        let (deadline, reason) = nextDeadline(state, limits)
        if deadline <= .now, state.end == nil { state.end = reason }
        return (deadline, state)
      }
      if snapshot.end != nil { break }
      await withTaskGroup(of: Void.self) { group in
        group.addTask { try? await Task.sleep(until: deadline, clock: .continuous) }
        group.addTask { [self] in
          _ = try? await state.first { state in
            state.end != nil || state.lastChange != snapshot.lastChange ? true : nil
          }
        }
        group.addTask { [self] in await waitForCrash() }
        await group.next()
        group.cancelAll()
      }
      if Task.isCancelled { end(.stopping) }
    }
    let end = end ?? .stopping
    let status = end.closeStatus(limits)
    let connections = state.update { state in
      defer { state.connections = [:] }
      return state.connections
    }
    for close in connections.values { close?(status.code, status.reason) }
    return end
  }

  private func waitForCrash() async {
    guard let end = try? await allocation.browser.waitUntilEnded() else { return }
    switch end {
    case .stopped: self.end(.stopping)
    case .failed(let reason): self.end(.crashed(reason))
    }
  }

  private func nextDeadline(
    _ state: State, _ limits: SessionLimits
  ) -> (ContinuousClock.Instant, SessionEndReason) {
    let lastActivity = startTime + .nanoseconds(Int64(lastMessage.load(ordering: .relaxed)))
    let inactivity: (ContinuousClock.Instant, SessionEndReason)
    if !state.connections.isEmpty {
      inactivity = (max(lastActivity, state.lastChange) + limits.idleTimeout, .idle)
    } else if state.wasConnected {
      inactivity = (state.lastChange + limits.reconnectTimeout, .left)
    } else {
      inactivity = (state.lastChange + limits.connectTimeout, .neverConnected)
    }
    let expiry = (startTime + limits.sessionTimeout, SessionEndReason.sessionTimeout)
    return inactivity.0 < expiry.0 ? inactivity : expiry
  }
}
