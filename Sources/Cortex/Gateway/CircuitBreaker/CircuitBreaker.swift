import Logging
import Synchronization

/// A circuit breaker for calls of one sort: alone in this process, or one with all who share its
/// store.
///
/// Ask `admit()` before each call, and `report(_:_:)` once for each that was admitted. While a
/// probe is under way, `withProbeLease(_:_:)` keeps its place.
///
/// Without the store, this process goes on by itself, by the same rules: it starts with what it last
/// knew of the shared circuit and with the calls that it saw itself, and until the store is back
/// each process may have its own probe. That, and the return, are said once in the log. A store that
/// failed is asked again after `retryDelay`, by whoever comes next; all others do not wait for it.
final class CircuitBreaker: Sendable {
  /// Whether a call may be made.
  enum Admission: Sendable, Hashable {
    case admitted(Ticket)
    /// No: use something else. With the time after which it may be different, for logs and headers.
    case refused(retryAfter: Duration)
  }

  /// The right to one call. It ends with `report(_:_:)`, or means nothing any more once the circuit
  /// has changed.
  struct Ticket: Sendable, Hashable {
    /// Whether this is the call that decides if the circuit closes.
    let isProbe: Bool
    /// Nil: it came from this process alone.
    let sharedEpoch: Int64?
    let localEpoch: Int64
  }

  private struct LocalState {
    /// What this process knows: the circuit itself, or what it goes on with without the store.
    var circuit: Circuit
    var storeHealth = StoreHealth()
  }

  let configuration: CircuitConfiguration
  private let store: (any CircuitStore)?
  private let timeout: Duration
  private let local: Mutex<LocalState>
  private let now: @Sendable () -> Duration
  private let logger: Logger

  /// - Parameters:
  ///   - store: nil for a circuit of this process alone.
  ///   - timeout: the longest that any question waits for the store.
  ///   - retryDelay: for how long the store is not asked after it has failed.
  ///   - now: the time since any origin, which never goes backward.
  init(
    _ configuration: CircuitConfiguration = CircuitConfiguration(),
    store: (any CircuitStore)? = nil,
    timeout: Duration = .milliseconds(100), retryDelay: Duration = .seconds(1),
    now: @escaping @Sendable () -> Duration = monotonicTime, logger: Logger
  ) {
    self.configuration = configuration
    self.store = store
    self.timeout = timeout
    self.now = now
    self.logger = logger
    local = Mutex(
      LocalState(circuit: Circuit(configuration), storeHealth: StoreHealth(retryDelay: retryDelay)))
  }

  /// How the circuit stands, as far as this process knows: it asks nobody, so that a process without
  /// calls may be behind. For metrics, see `currentState()`.
  var state: Circuit.State { apply(.currentState).state }

  /// How the circuit stands, asking the store if there is one.
  func currentState() async -> Circuit.State {
    await applyToStore(.currentState)?.reply.state ?? state
  }

  /// Whether a call may be made now. Waits for the store at most for the time-out.
  func admit() async -> Admission {
    let shared = await applyToStore(.admit)
    let reply = shared?.reply ?? apply(.admit)
    guard reply.verdict != .rejected else {
      return .refused(retryAfter: .milliseconds(reply.wait))
    }
    return .admitted(
      Ticket(
        isProbe: reply.verdict == .probe, sharedEpoch: shared?.reply.epoch,
        localEpoch: shared?.localEpoch ?? reply.epoch))
  }

  /// Says how an admitted call ended. Waits for the store at most for the time-out, also in a task
  /// that was cancelled.
  func report(_ ticket: Ticket, _ outcome: Circuit.Outcome) async {
    _ = apply(.report(epoch: ticket.localEpoch, outcome))
    guard let epoch = ticket.sharedEpoch, store != nil else { return }
    // A task of its own, as the caller's is often cancelled: the client that left is the news. It
    // is awaited, and ends by the time-out.
    _ = await Task { await self.applyToStore(.report(epoch: epoch, outcome)) }.value
  }

  /// Runs `body`, the call of a ticket. If it is a probe, its place is kept for as long as `body`
  /// runs, however long that is; if this process dies, it is free when the lease ends.
  ///
  /// Does not settle the ticket.
  func withProbeLease<Result>(
    _ ticket: Ticket, _ body: () async throws -> Result
  ) async rethrows -> Result {
    guard ticket.isProbe else { return try await body() }
    async let _: Void = keepRenewing(ticket)
    return try await body()
  }

  /// Renews until the place is lost or the task is cancelled.
  private func keepRenewing(_ ticket: Ticket) async {
    repeat {
      // Ends early only by cancellation.
      try? await Task.sleep(for: .milliseconds(max(configuration.leaseMilliseconds / 3, 1)))
      if Task.isCancelled { return }
    } while await renew(ticket)
  }

  /// Keeps the place of a probe for another lease. False: it is lost, and its outcome will not count.
  private func renew(_ ticket: Ticket) async -> Bool {
    let localReply = apply(.renew(epoch: ticket.localEpoch))
    guard let epoch = ticket.sharedEpoch, store != nil else {
      return localReply.verdict == .accepted
    }
    // No answer is no reason to give up.
    return await applyToStore(.renew(epoch: epoch))?.reply.verdict != .rejected
  }

  // MARK: Asking

  private var milliseconds: Int64 { max(now().millisecondsRoundedDown, 0) }

  private func apply(_ command: Circuit.Command) -> Circuit.Reply {
    let now = milliseconds
    return local.withLock { $0.circuit.apply(command, at: now) }
  }

  /// Asks the shared circuit, and takes over how it stands. Nil: there is none, or no answer.
  private func applyToStore(
    _ command: Circuit.Command
  ) async -> (reply: Circuit.Reply, localEpoch: Int64)? {
    guard let store else { return nil }
    let sentAt = milliseconds
    guard local.withLock({ $0.storeHealth.shouldTry(at: sentAt) }) else { return nil }
    do throws(CircuitStoreError) {
      let reply = try await store.apply(command, configuration, timeout: timeout)
      let now = milliseconds
      let (hasRecovered, localEpoch) = local.withLock { local in
        local.circuit.adopt(reply, at: now)
        return (local.storeHealth.recordSuccess(sentAt: sentAt), local.circuit.epoch)
      }
      if hasRecovered { logger.info("circuit breaker is shared again") }
      return (reply, localEpoch)
    } catch {
      guard error.kind != .cancelled else { return nil }
      let now = milliseconds
      if local.withLock({ $0.storeHealth.recordFailure(at: now) }) {
        logger.warning(
          "circuit breaker goes on without its store, each process by itself",
          metadata: ["reason": "\(error)"])
      }
      return nil
    }
  }
}
