import Core
import Logging
import Synchronization

/// The circuit breaker for provider calls: local to this process, or shared through a store
/// (Redis).
///
/// Call `admit()` before each call, and `report(_:_:)` after each admitted one. Run the call inside
/// `withProbeLease(_:_:)`, in case it is the *probe*: the single trial call of a half-open circuit,
/// whose exclusive lease must be renewed while it runs.
///
/// While the store is unavailable, each process continues with a local circuit, seeded with the
/// last shared state and its own calls, and may run its own probe. The outage and the recovery are
/// each logged once. One call per `retryDelay` tries the store again; the others do not wait.
final class CircuitBreaker: Sendable {
  /// Whether a call may be made.
  enum Admission: Sendable, Hashable {
    case admitted(Ticket)
    /// The circuit is open, or a probe is in flight, for up to `retryAfter`.
    case refused(retryAfter: Duration)
  }

  /// Permission for one call. It is ignored once the circuit has changed state.
  struct Ticket: Sendable, Hashable {
    /// Whether this is the call that decides if the circuit closes.
    let isProbe: Bool
    /// The shared circuit's epoch (state version) at admission; `nil` if the local one decided.
    let sharedEpoch: Int64?
    let localEpoch: Int64
  }

  private struct LocalState {
    /// The only circuit if there is no store, and otherwise the fallback for an outage.
    var circuit: Circuit
    var storeHealth = StoreHealth()
  }

  let configuration: CircuitConfiguration
  private let store: (any CircuitStore)?
  private let timeout: Duration
  private let local: Mutex<LocalState>
  private let time: any TimeSource
  private let logger: Logger

  /// - Parameters:
  ///   - store: `nil` for a circuit that is local to this process.
  ///   - timeout: The timeout of each store command.
  ///   - retryDelay: How long to bypass the store after it has failed.
  ///   - time: The clock of the local circuit.
  init(
    _ configuration: CircuitConfiguration = CircuitConfiguration(),
    store: (any CircuitStore)? = nil,
    timeout: Duration = .milliseconds(100), retryDelay: Duration = .seconds(1),
    time: any TimeSource = SystemTime(), logger: Logger
  ) {
    self.configuration = configuration
    self.store = store
    self.timeout = timeout
    self.time = time
    self.logger = logger
    local = Mutex(
      LocalState(circuit: Circuit(configuration), storeHealth: StoreHealth(retryDelay: retryDelay)))
  }

  /// The last known state, which can be stale in an idle process. See `currentState()`.
  var state: Circuit.State { apply(.currentState).state }

  /// Returns the state, from the store if it is available.
  func currentState() async -> Circuit.State {
    await applyToStore(.currentState)?.reply.state ?? state
  }

  /// Decides whether a call may be made now.
  func admit() async -> Admission {
    let shared = await applyToStore(.admit)
    let reply = shared?.reply ?? apply(.admit)
    guard reply.decision != .rejected else {
      return .refused(retryAfter: .milliseconds(reply.wait))
    }
    return .admitted(
      Ticket(
        isProbe: reply.decision == .probe, sharedEpoch: shared?.reply.epoch,
        localEpoch: shared?.localEpoch ?? reply.epoch))
  }

  /// Reports the outcome of an admitted call. This works even in a cancelled task.
  func report(_ ticket: Ticket, _ outcome: Circuit.Outcome) async {
    _ = apply(.report(epoch: ticket.localEpoch, outcome))
    guard let epoch = ticket.sharedEpoch, store != nil else { return }
    // Use an unstructured task, because the caller is often cancelled by a client disconnect. The
    // store's timeout bounds the wait.
    _ = await Task { await self.applyToStore(.report(epoch: epoch, outcome)) }.value
  }

  /// Runs `body`. For a probe, renews its lease meanwhile, so that it expires only if this process
  /// dies. The caller must still report the outcome.
  ///
  /// Not inlined, because the `async let` would enlarge the stack of every open stream.
  @inline(never)
  func withProbeLease<Result>(
    _ ticket: Ticket, _ body: () async throws -> Result
  ) async rethrows -> Result {
    guard ticket.isProbe else { return try await body() }
    async let _: Void = keepRenewing(ticket)
    return try await body()
  }

  /// Renews until the lease is lost or the task is cancelled.
  private func keepRenewing(_ ticket: Ticket) async {
    repeat {
      // Ends early only by cancellation.
      try? await Task.sleep(for: .milliseconds(max(configuration.leaseMilliseconds / 3, 1)))
      if Task.isCancelled { return }
    } while await renew(ticket)
  }

  /// Returns `false` if the lease is lost, in which case the probe's outcome will be ignored.
  private func renew(_ ticket: Ticket) async -> Bool {
    let localReply = apply(.renew(epoch: ticket.localEpoch))
    guard let epoch = ticket.sharedEpoch, store != nil else {
      return localReply.decision == .accepted
    }
    // Keep trying if the store does not reply.
    return await applyToStore(.renew(epoch: epoch))?.reply.decision != .rejected
  }

  // MARK: Commands

  private var milliseconds: Int64 { max(time.now.millisecondsRoundedDown, 0) }

  private func apply(_ command: Circuit.Command) -> Circuit.Reply {
    let now = milliseconds
    return local.withLock { $0.circuit.apply(command, at: now) }
  }

  /// Sends a command to the store and copies the resulting state into the local circuit. Returns
  /// `nil` if there is no store or it is unavailable.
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
      if hasRecovered { logger.info("The circuit breaker store has recovered") }
      return (reply, localEpoch)
    } catch {
      guard error.kind != .cancelled else { return nil }
      let now = milliseconds
      if local.withLock({ $0.storeHealth.recordFailure(at: now) }) {
        logger.warning(
          "The circuit breaker store is unavailable; using local state",
          metadata: ["reason": "\(error)"])
      }
      return nil
    }
  }
}
