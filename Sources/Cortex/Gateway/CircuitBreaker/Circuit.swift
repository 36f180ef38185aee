/// The state machine of the circuit breaker for calls to an LLM provider. `RedisCircuitScripts`
/// implements the same rules in Lua.
///
/// A closed circuit admits calls. Too many failures or slow calls open it, and it then rejects
/// calls until it becomes half-open. A half-open circuit admits one trial call, the *probe*, which
/// has an expiring lease in case its process dies. The probe's outcome closes or reopens the
/// circuit.
///
/// Each transition increases a version number, the *epoch*. An outcome counts only in the epoch
/// that admitted its call. So old failures cannot reopen a circuit, and a probe whose lease was
/// taken over is ignored.
///
/// Times are nonnegative milliseconds from any origin. If a shared clock goes backward, no state
/// lasts longer than its full duration from then on.
struct Circuit: Sendable {
  /// The raw values are exported as a metric.
  enum State: Int, Sendable, Hashable {
    case closed = 0
    case halfOpen = 1
    case open = 2
  }

  /// How a call ended. The caller decides what counts as a failure.
  enum Outcome: Sendable, Hashable {
    /// The latency should be the time to first token, because the total depends on the output
    /// length.
    case success(CallKind, latency: Duration)
    case failure
    /// The call says nothing about the provider, as after a client disconnect. This frees a probe's
    /// lease.
    case abandoned
  }

  /// An input to the state machine.
  enum Command: Sendable, Hashable {
    /// Requests permission for a call.
    case admit
    /// Extends the lease of the probe admitted in `epoch`.
    case renew(epoch: Int64)
    /// Reports the outcome of a call admitted in `epoch`.
    case report(epoch: Int64, Outcome)
    /// Reads the state without changing it.
    case currentState
  }

  enum Decision: Int, Sendable, Hashable {
    /// The call is refused, or the report or renewal is stale.
    case rejected = 0
    /// The call is admitted, or the report or renewal was applied.
    case accepted = 1
    /// The call is admitted as the probe.
    case probe = 2
  }

  /// The result of any command. It always includes the state, which keeps local copies current.
  struct Reply: Sendable, Hashable {
    var decision: Decision
    var epoch: Int64
    /// The state after the command.
    var state: State
    /// The milliseconds until the circuit is half-open or the probe's lease expires; otherwise 0.
    var wait: Int64
  }

  let configuration: CircuitConfiguration
  private(set) var epoch: Int64 = 0
  /// `nil` while closed.
  private(set) var openedAt: Int64?
  private(set) var probeExpiry: Int64?
  /// The times of recent failures.
  private(set) var failures: [Int64] = []
  private(set) var calls = CallWindow()
  private(set) var latencies = LatencyTable()

  init(_ configuration: CircuitConfiguration = CircuitConfiguration()) {
    self.configuration = configuration
  }

  // MARK: Commands

  mutating func apply(_ command: Command, at now: Int64) -> Reply {
    switch command {
    case .admit: admit(at: now)
    case .renew(let epoch): renew(epoch, at: now)
    case .report(let epoch, let outcome): report(epoch, outcome, at: now)
    case .currentState: reply(.rejected, at: now)
    }
  }

  private mutating func admit(at now: Int64) -> Reply {
    if openedAt == nil { return reply(.accepted, at: now) }
    clampTimes(to: now)
    if status(at: now).wait > 0 { return reply(.rejected, at: now) }
    beginEpoch(at: now)
    probeExpiry = now + configuration.leaseMilliseconds
    return reply(.probe, at: now)
  }

  private mutating func renew(_ epoch: Int64, at now: Int64) -> Reply {
    guard epoch == self.epoch, openedAt != nil, probeExpiry != nil else {
      return reply(.rejected, at: now)
    }
    probeExpiry = now + configuration.leaseMilliseconds
    return reply(.accepted, at: now)
  }

  private mutating func report(_ epoch: Int64, _ outcome: Outcome, at now: Int64) -> Reply {
    let counts = epoch == self.epoch && (openedAt == nil || probeExpiry != nil)
    if counts {
      if openedAt == nil { recordCall(outcome, at: now) } else { recordProbe(outcome, at: now) }
    }
    return reply(counts ? .accepted : .rejected, at: now)
  }

  // MARK: Transitions

  private mutating func recordCall(_ outcome: Outcome, at now: Int64) {
    switch outcome {
    case .abandoned: break
    case .failure:
      failures =
        failures.map { min($0, now) }.filter { $0 > now - configuration.windowMilliseconds } + [now]
      if failures.count >= configuration.failures { open(at: now) }
    case .success(let kind, let latency):
      guard
        let isSlow = latencies.classify(latency.millisecondsRoundedDown, of: kind, configuration)
      else { return }
      calls.count(isSlow: isSlow, at: now, slotMilliseconds: configuration.slotMilliseconds)
      let (total, slow) = calls.totals
      if total >= configuration.minimumSamples,
        Double(slow) > configuration.slowCallRatio * Double(total)
      {
        open(at: now)
      }
    }
  }

  private mutating func recordProbe(_ outcome: Outcome, at now: Int64) {
    switch outcome {
    case .abandoned:
      beginEpoch(at: now)
      probeExpiry = nil
    case .failure: open(at: now)
    case .success(let kind, let latency):
      _ = latencies.classify(latency.millisecondsRoundedDown, of: kind, configuration)
      close(at: now)
    }
  }

  private mutating func open(at now: Int64) {
    reset(at: now)
    openedAt = now
  }

  private mutating func close(at now: Int64) {
    reset(at: now)
    openedAt = nil
  }

  private mutating func reset(at now: Int64) {
    beginEpoch(at: now)
    probeExpiry = nil
    failures = []
    calls = CallWindow()
  }

  /// Using the time keeps epochs unique even after all state is lost.
  private mutating func beginEpoch(at now: Int64) { epoch = max(epoch + 1, now) }

  private mutating func clampTimes(to now: Int64) {
    openedAt = openedAt.map { min($0, now) }
    probeExpiry = probeExpiry.map { min($0, now + configuration.leaseMilliseconds) }
  }

  private func status(at now: Int64) -> (state: State, wait: Int64) {
    guard let openedAt else { return (.closed, 0) }
    let openFor = min(openedAt, now) + configuration.openMilliseconds - now
    if openFor > 0 { return (.open, openFor) }
    let lease = probeExpiry.map { min($0, now + configuration.leaseMilliseconds) - now } ?? 0
    return (.halfOpen, max(lease, 0))
  }

  private func reply(_ decision: Decision, at now: Int64) -> Reply {
    let (state, wait) = status(at: now)
    return Reply(decision: decision, epoch: epoch, state: state, wait: wait)
  }

  // MARK: Shared state

  /// Copies the state from a reply of the circuit that replicas share in Redis.
  mutating func adopt(_ reply: Reply, at now: Int64) {
    if (reply.state == .closed) != (openedAt == nil) { reset(at: now) }
    switch reply.state {
    case .closed: openedAt = nil
    case .open:
      openedAt =
        now - configuration.openMilliseconds + min(reply.wait, configuration.openMilliseconds)
      probeExpiry = nil
    case .halfOpen:
      if reply.decision == .probe { beginEpoch(at: now) }
      openedAt = now - configuration.openMilliseconds
      probeExpiry = reply.wait > 0 ? now + reply.wait : nil
    }
  }
}
