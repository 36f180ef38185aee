import Core
import Synchronization

/// A browser, or a context of one, that is lent to a client, and the client's connections to it.
final class Session: Sendable {
  /// Tells a connection to close, with a code and a reason.
  typealias Closing = @Sendable (_ code: UInt16, _ reason: String) -> Void

  struct State: Sendable {
    var connections: [Int: Closing] = [:]
    var lastConnection = 0
    /// When the last connection was closed, or the session began.
    var aloneSince = ContinuousClock.now
    var end: SessionEnd?
  }

  /// As addresses name it; unguessable.
  let id: String
  let lodging: Lodging
  let began = ContinuousClock.now
  private let state = Observed(State())
  /// When the last message came, from either side, in nanoseconds since `began`.
  private let lastMessage = Atomic<UInt64>(0)

  init(id: String, lodging: Lodging) {
    self.id = id
    self.lodging = lodging
  }

  /// Why it is over; nil: it is not.
  var end: SessionEnd? { state.current.end }

  /// Ends it, unless it has ended.
  func end(_ end: SessionEnd) {
    state.update { state in
      if state.end == nil { state.end = end }
    }
  }

  // MARK: Connections

  /// Counts a connection.
  ///
  /// - Returns: what it detaches itself with; nil if the session is over.
  func attach(_ closing: @escaping Closing) -> Int? {
    state.update { state in
      guard state.end == nil else { return nil }
      state.lastConnection += 1
      state.connections[state.lastConnection] = closing
      return state.lastConnection
    }
  }

  /// The session ends with its last connection.
  func detach(_ number: Int) {
    state.update { state in
      state.connections[number] = nil
      state.aloneSince = .now
      if state.connections.isEmpty, state.end == nil { state.end = .left }
    }
  }

  /// Ends it if nobody is connected to it.
  func leaveIfAlone() {
    state.update { state in
      if state.connections.isEmpty, state.end == nil { state.end = .left }
    }
  }

  /// A message came, from either side.
  func noteMessage() {
    lastMessage.store(UInt64((ContinuousClock.now - began) / .nanoseconds(1)), ordering: .relaxed)
  }

  // MARK: Its time

  /// Lives until something ends it, closes the connections, and returns why.
  ///
  /// - Parameter limits: may change meanwhile.
  func live(_ limits: Observed<SessionLimits>) async -> SessionEnd {
    while end == nil {
      let known = limits.current
      let isAlone = state.current.connections.isEmpty
      let (deadline, reason) = nextEnd(known)
      if deadline <= .now {
        end(reason)
        break
      }
      await withTaskGroup(of: Void.self) { group in
        group.addTask { try? await Task.sleep(until: deadline, clock: .continuous) }
        group.addTask { [self] in
          _ = try? await state.first { state in
            state.end != nil || state.connections.isEmpty != isAlone ? true : nil
          }
        }
        group.addTask { _ = try? await limits.first { $0 == known ? nil : $0 } }
        group.addTask { [self] in await awaitCrash() }
        await group.next()
        group.cancelAll()
      }
      if Task.isCancelled { end(.stopping) }
    }
    let end = end ?? .stopping
    let closure = end.closure(limits.current)
    let connections = state.update { state in
      defer { state.connections = [:] }
      return state.connections
    }
    for close in connections.values { close(closure.code, closure.reason) }
    return end
  }

  private func awaitCrash() async {
    guard let end = try? await lodging.browser.waitUntilOver() else { return }
    switch end {
    case .asked: self.end(.stopping)
    case .failed(let reason): self.end(.crashed(reason))
    }
  }

  private func nextEnd(_ limits: SessionLimits) -> (ContinuousClock.Instant, SessionEnd) {
    let state = state.current
    let spoke = began + .nanoseconds(Int64(lastMessage.load(ordering: .relaxed)))
    let silent: (ContinuousClock.Instant, SessionEnd) =
      state.connections.isEmpty
      ? (state.aloneSince + limits.connectTimeout, .neverConnected)
      : (max(spoke, state.aloneSince) + limits.idleTimeout, .idle)
    let whole = (began + limits.sessionTimeout, SessionEnd.tooLong)
    return silent.0 < whole.0 ? silent : whole
  }
}
