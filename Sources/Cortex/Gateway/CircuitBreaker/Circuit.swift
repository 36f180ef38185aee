/// The rules of a circuit breaker, as a value: it is told the time, and says what may be done.
///
/// Closed, it lets calls through and listens to how they ended. Too many failures, or too great a
/// share of slow calls, open it: then it refuses calls, until it is half-open by the passing of time.
/// Half-open it lets one call through, the probe: its success closes the circuit, its failure opens
/// it for the full time again. A probe has its place for a lease.
///
/// Each change begins an *era*, a number that only grows. A call brings back the era in which it was
/// let through, and has no say in another one: the failures of before do not open what has just
/// closed, and of two probes, the first of which was taken for dead, only the second counts.
///
/// Times are milliseconds since any origin, not negative. If they go backward (a shared clock may,
/// when its server is replaced), nothing lasts longer than it would have from then on.
///
/// The script in Redis has the same rules: `RedisCircuitScripts`.
struct Circuit: Sendable {
  /// The numbers are those of metrics.
  enum State: Int, Sendable, Hashable {
    case closed = 0
    case halfOpen = 1
    case open = 2
  }

  /// How a call ended, in the words of the caller: it knows what counts as failure.
  enum Outcome: Sendable, Hashable {
    /// The latency had better be that of the first token: how long an answer takes depends on how
    /// long it is.
    case success(CallKind, latency: Duration)
    case failure
    /// Nothing can be said of the provider, as the client left, say. A probe's place is free again.
    case abandoned
  }

  /// What a circuit is asked and told.
  enum Command: Sendable, Hashable {
    /// Whether a call may go through.
    case admit
    /// Keeps the place of the probe that was let through in `epoch`.
    case renew(epoch: Int64)
    /// How a call ended that was let through in `epoch`. Once for each call.
    case report(epoch: Int64, Outcome)
    /// How the circuit stands. Changes nothing.
    case currentState
  }

  enum Verdict: Int, Sendable, Hashable {
    /// A call: refused. News of a call: it came too late to count.
    case rejected = 0
    /// A call: let through. News of a call: they counted.
    case accepted = 1
    /// Let through, as the probe.
    case probe = 2
  }

  /// The same for all questions, so that whoever asks anything knows how the circuit stands.
  struct Reply: Sendable, Hashable {
    var verdict: Verdict
    var epoch: Int64
    /// Afterwards.
    var state: State
    /// Until it is half-open, or until the probe's lease ends; 0 if neither is so.
    var wait: Int64
  }

  let configuration: CircuitConfiguration
  private(set) var epoch: Int64 = 0
  /// Nil: closed.
  private(set) var openedAt: Int64?
  private(set) var probeExpiry: Int64?
  /// When the latest calls failed, as many as may open it.
  private(set) var failures: [Int64] = []
  private(set) var calls = CallWindow()
  private(set) var latencies = LatencyTable()

  init(_ configuration: CircuitConfiguration = CircuitConfiguration()) {
    self.configuration = configuration
  }

  // MARK: Questions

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

  // MARK: What follows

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
        Double(slow) > configuration.slowShare * Double(total)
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

  /// Also after a loss of all that was known, an era is none that was before.
  private mutating func beginEpoch(at now: Int64) { epoch = max(epoch + 1, now) }

  private mutating func clampTimes(to now: Int64) {
    openedAt = openedAt.map { min($0, now) }
    probeExpiry = probeExpiry.map { min($0, now + configuration.leaseMilliseconds) }
  }

  private func status(at now: Int64) -> (state: State, wait: Int64) {
    guard let openedAt else { return (.closed, 0) }
    let closedFor = min(openedAt, now) + configuration.openMilliseconds - now
    if closedFor > 0 { return (.open, closedFor) }
    let lease = probeExpiry.map { min($0, now + configuration.leaseMilliseconds) - now } ?? 0
    return (.halfOpen, max(lease, 0))
  }

  private func reply(_ verdict: Verdict, at now: Int64) -> Reply {
    let (state, wait) = status(at: now)
    return Reply(verdict: verdict, epoch: epoch, state: state, wait: wait)
  }

  // MARK: News from elsewhere

  /// Takes over what the circuit that all share has answered.
  mutating func adopt(_ reply: Reply, at now: Int64) {
    if (reply.state == .closed) != (openedAt == nil) { reset(at: now) }
    switch reply.state {
    case .closed: openedAt = nil
    case .open:
      openedAt =
        now - configuration.openMilliseconds + min(reply.wait, configuration.openMilliseconds)
      probeExpiry = nil
    case .halfOpen:
      if reply.verdict == .probe { beginEpoch(at: now) }
      openedAt = now - configuration.openMilliseconds
      probeExpiry = reply.wait > 0 ? now + reply.wait : nil
    }
  }
}
