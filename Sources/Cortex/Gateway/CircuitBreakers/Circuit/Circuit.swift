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
/// The script in Redis has the same rules: ``RedisCircuitScripts``.
package struct Circuit: Sendable {
  let rules: CircuitRules
  private(set) var era: Int64 = 0
  /// Nil: closed.
  private(set) var opened: Int64?
  private(set) var probeUntil: Int64?
  /// When the latest calls failed, as many as may open it.
  private(set) var failures: [Int64] = []
  private(set) var calls = CallWindow()
  private(set) var latencies = LatencyTable()

  package init(_ rules: CircuitRules = CircuitRules()) { self.rules = rules }

  // MARK: Questions

  mutating func ask(_ question: Question, at now: Int64) -> Answer {
    switch question {
    case .admit: admit(at: now)
    case .renew(let era): renew(era, at: now)
    case .settle(let era, let outcome): settle(era, outcome, at: now)
    case .look: answer(.no, at: now)
    }
  }

  private mutating func admit(at now: Int64) -> Answer {
    if opened == nil { return answer(.yes, at: now) }
    setBack(to: now)
    if standing(at: now).wait > 0 { return answer(.no, at: now) }
    beginEra(at: now)
    probeUntil = now + rules.leaseLength
    return answer(.probe, at: now)
  }

  private mutating func renew(_ era: Int64, at now: Int64) -> Answer {
    guard era == self.era, opened != nil, probeUntil != nil else { return answer(.no, at: now) }
    probeUntil = now + rules.leaseLength
    return answer(.yes, at: now)
  }

  private mutating func settle(_ era: Int64, _ outcome: Outcome, at now: Int64) -> Answer {
    let counts = era == self.era && (opened == nil || probeUntil != nil)
    if counts {
      if opened == nil { settleCall(outcome, at: now) } else { settleProbe(outcome, at: now) }
    }
    return answer(counts ? .yes : .no, at: now)
  }

  // MARK: What follows

  private mutating func settleCall(_ outcome: Outcome, at now: Int64) {
    switch outcome {
    case .abandoned: break
    case .failure:
      failures = failures.map { min($0, now) }.filter { $0 > now - rules.windowLength } + [now]
      if failures.count >= rules.failures { open(at: now) }
    case .success(let kind, let latency):
      guard let isSlow = latencies.judge(latency.milliseconds, of: kind, rules) else { return }
      calls.count(isSlow: isSlow, at: now, slotLength: rules.slotLength)
      let (judged, slow) = calls.totals
      if judged >= rules.minimumSamples, Double(slow) > rules.slowShare * Double(judged) {
        open(at: now)
      }
    }
  }

  private mutating func settleProbe(_ outcome: Outcome, at now: Int64) {
    switch outcome {
    case .abandoned:
      beginEra(at: now)
      probeUntil = nil
    case .failure: open(at: now)
    case .success(let kind, let latency):
      _ = latencies.judge(latency.milliseconds, of: kind, rules)
      close(at: now)
    }
  }

  private mutating func open(at now: Int64) {
    forget(at: now)
    opened = now
  }

  private mutating func close(at now: Int64) {
    forget(at: now)
    opened = nil
  }

  private mutating func forget(at now: Int64) {
    beginEra(at: now)
    probeUntil = nil
    failures = []
    calls = CallWindow()
  }

  /// Also after a loss of all that was known, an era is none that was before.
  private mutating func beginEra(at now: Int64) { era = max(era + 1, now) }

  private mutating func setBack(to now: Int64) {
    opened = opened.map { min($0, now) }
    probeUntil = probeUntil.map { min($0, now + rules.leaseLength) }
  }

  private func standing(at now: Int64) -> (state: State, wait: Int64) {
    guard let opened else { return (.closed, 0) }
    let closedFor = min(opened, now) + rules.openLength - now
    if closedFor > 0 { return (.open, closedFor) }
    let lease = probeUntil.map { min($0, now + rules.leaseLength) - now } ?? 0
    return (.halfOpen, max(lease, 0))
  }

  private func answer(_ verdict: Verdict, at now: Int64) -> Answer {
    let (state, wait) = standing(at: now)
    return Answer(verdict: verdict, era: era, state: state, wait: wait)
  }

  // MARK: News from elsewhere

  /// Takes over what the circuit that all share has answered.
  mutating func adopt(_ answer: Answer, at now: Int64) {
    if (answer.state == .closed) != (opened == nil) { forget(at: now) }
    switch answer.state {
    case .closed: opened = nil
    case .open:
      opened = now - rules.openLength + min(answer.wait, rules.openLength)
      probeUntil = nil
    case .halfOpen:
      if answer.verdict == .probe { beginEra(at: now) }
      opened = now - rules.openLength
      probeUntil = answer.wait > 0 ? now + answer.wait : nil
    }
  }
}
