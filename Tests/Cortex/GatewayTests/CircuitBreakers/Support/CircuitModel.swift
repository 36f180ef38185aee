@testable import Gateway

/// The rules once more, as plainly as can be: the whole history is kept, and looked at again for
/// each question. For time that goes forward.
struct CircuitModel {
  private struct Use {
    var kind: CallKind
    var value: Int64
  }

  let rules: CircuitRules
  private var era: Int64 = 0
  /// When it opened last; nil: closed.
  private(set) var opened: Int64?
  private var probe: (era: Int64, until: Int64)?
  private var failures: [Int64] = []
  private var judged: [(at: Int64, isSlow: Bool)] = []
  private var uses: [Use] = []

  init(_ rules: CircuitRules) { self.rules = rules }

  private var openLength: Int64 { rules.openTime.milliseconds }
  private var windowLength: Int64 { rules.window.milliseconds }

  mutating func ask(_ question: Circuit.Question, at now: Int64) -> Circuit.Answer {
    switch question {
    case .look: return answer(.no, now)
    case .admit:
      guard let opened else { return answer(.yes, now) }
      if now < opened + openLength { return answer(.no, now) }
      if let probe, now < probe.until { return answer(.no, now) }
      change(now)
      probe = (era, now + rules.probeLease.milliseconds)
      return answer(.probe, now)
    case .renew(let era):
      guard let probe, probe.era == era else { return answer(.no, now) }
      self.probe = (era, now + rules.probeLease.milliseconds)
      return answer(.yes, now)
    case .settle(let era, let outcome):
      if let probe, probe.era == era {
        switch outcome {
        case .success(let kind, let latency):
          _ = judge(kind, latency)
          begin(now, opened: nil)
        case .failure: begin(now, opened: now)
        case .abandoned: begin(now, opened: opened)
        }
        return answer(.yes, now)
      }
      guard opened == nil, era == self.era else { return answer(.no, now) }
      hear(outcome, now)
      return answer(.yes, now)
    }
  }

  private mutating func hear(_ outcome: Circuit.Outcome, _ now: Int64) {
    switch outcome {
    case .abandoned: break
    case .failure:
      failures.append(now)
      let late = failures.filter { now - $0 < windowLength }
      if late.count >= rules.failureThreshold { begin(now, opened: now) }
    case .success(let kind, let latency):
      guard let isSlow = judge(kind, latency) else { return }
      judged.append((now, isSlow))
      let slot = (windowLength + 11) / 12
      let late = judged.filter { now / slot - $0.at / slot < 12 }
      let share = Double(late.filter { $0.isSlow }.count) / Double(late.count)
      if late.count >= rules.minimumSamples, share > rules.slowShare {
        begin(now, opened: now)
      }
    }
  }

  private mutating func judge(_ kind: CallKind, _ latency: Duration) -> Bool? {
    forgetKinds(for: kind)
    let known = uses.filter { $0.kind == kind }.map(\.value).suffix(rules.samplesPerKind)
    var value = min(latency.milliseconds, 3_600_000)
    var verdict: Bool?
    if known.count >= rules.minimumSamples {
      let median = known.sorted()[(known.count - 1) / 2]
      let distances = known.map { abs($0 - median) }.sorted()
      let unit = max(1.4826 * Double(distances[(known.count - 1) / 2]), 0.1 * Double(median), 1)
      let limit = min(Double(median) + rules.slowScore * unit, 3_600_000)
      verdict = Double(value) > limit
      value = min(value, Int64(limit))
    }
    uses.append(Use(kind: kind, value: value))
    return verdict
  }

  /// A kind that is new takes the place of the one whose last use is the longest ago.
  private mutating func forgetKinds(for kind: CallKind) {
    var latest: [CallKind] = []
    for use in uses.reversed() where !latest.contains(use.kind) { latest.append(use.kind) }
    if !latest.contains(kind), latest.count >= rules.maximumKinds, let oldest = latest.last {
      uses.removeAll { $0.kind == oldest }
    }
  }

  private mutating func change(_ now: Int64) { era = max(era + 1, now) }

  private mutating func begin(_ now: Int64, opened: Int64?) {
    change(now)
    self.opened = opened
    probe = nil
    failures = []
    judged = []
  }

  private func answer(_ verdict: Circuit.Verdict, _ now: Int64) -> Circuit.Answer {
    var state = Circuit.State.closed
    var wait: Int64 = 0
    if let opened {
      state = now < opened + openLength ? .open : .halfOpen
      wait = state == .open ? opened + openLength - now : max((probe?.until ?? now) - now, 0)
    }
    return Circuit.Answer(verdict: verdict, era: era, state: state, wait: wait)
  }
}
