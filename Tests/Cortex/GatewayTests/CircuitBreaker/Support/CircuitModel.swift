@testable import Gateway

/// A simple reference model of `Circuit`, which rescans its whole history. Time must not go
/// backward.
struct CircuitModel {
  private struct Use {
    var kind: CallKind
    var value: Int64
  }

  let configuration: CircuitConfiguration
  private var epoch: Int64 = 0
  /// When the circuit last opened; `nil` while it is closed.
  private(set) var openedAt: Int64?
  private var probe: (epoch: Int64, until: Int64)?
  private var failures: [Int64] = []
  private var total: [(at: Int64, isSlow: Bool)] = []
  private var uses: [Use] = []

  init(_ configuration: CircuitConfiguration) { self.configuration = configuration }

  private var openMilliseconds: Int64 { configuration.openDuration.millisecondsRoundedDown }
  private var windowMilliseconds: Int64 { configuration.window.millisecondsRoundedDown }

  mutating func apply(_ command: Circuit.Command, at now: Int64) -> Circuit.Reply {
    switch command {
    case .currentState: return reply(.rejected, now)
    case .admit:
      guard let openedAt else { return reply(.accepted, now) }
      if now < openedAt + openMilliseconds { return reply(.rejected, now) }
      if let probe, now < probe.until { return reply(.rejected, now) }
      change(now)
      probe = (epoch, now + configuration.probeLease.millisecondsRoundedDown)
      return reply(.probe, now)
    case .renew(let epoch):
      guard let probe, probe.epoch == epoch else { return reply(.rejected, now) }
      self.probe = (epoch, now + configuration.probeLease.millisecondsRoundedDown)
      return reply(.accepted, now)
    case .report(let epoch, let outcome):
      if let probe, probe.epoch == epoch {
        switch outcome {
        case .success(let kind, let latency):
          _ = classify(kind, latency)
          begin(now, openedAt: nil)
        case .failure: begin(now, openedAt: now)
        case .abandoned: begin(now, openedAt: openedAt)
        }
        return reply(.accepted, now)
      }
      guard openedAt == nil, epoch == self.epoch else { return reply(.rejected, now) }
      record(outcome, now)
      return reply(.accepted, now)
    }
  }

  private mutating func record(_ outcome: Circuit.Outcome, _ now: Int64) {
    switch outcome {
    case .abandoned: break
    case .failure:
      failures.append(now)
      let late = failures.filter { now - $0 < windowMilliseconds }
      if late.count >= configuration.failureThreshold { begin(now, openedAt: now) }
    case .success(let kind, let latency):
      guard let isSlow = classify(kind, latency) else { return }
      total.append((now, isSlow))
      let slot = (windowMilliseconds + 11) / 12
      let late = total.filter { now / slot - $0.at / slot < 12 }
      let share = Double(late.filter { $0.isSlow }.count) / Double(late.count)
      if late.count >= configuration.minimumSamples, share > configuration.slowCallRatio {
        begin(now, openedAt: now)
      }
    }
  }

  private mutating func classify(_ kind: CallKind, _ latency: Duration) -> Bool? {
    forgetKinds(for: kind)
    let known = uses.filter { $0.kind == kind }.map(\.value).suffix(configuration.samplesPerKind)
    var value = min(latency.millisecondsRoundedDown, 3_600_000)
    var decision: Bool?
    if known.count >= configuration.minimumSamples {
      let median = known.sorted()[(known.count - 1) / 2]
      let distances = known.map { abs($0 - median) }.sorted()
      let unit = max(1.4826 * Double(distances[(known.count - 1) / 2]), 0.1 * Double(median), 1)
      let limit = min(Double(median) + configuration.slowZScore * unit, 3_600_000)
      decision = Double(value) > limit
      value = min(value, Int64(limit))
    }
    uses.append(Use(kind: kind, value: value))
    return decision
  }

  /// A new kind evicts the least recently used one.
  private mutating func forgetKinds(for kind: CallKind) {
    var latest: [CallKind] = []
    for use in uses.reversed() where !latest.contains(use.kind) { latest.append(use.kind) }
    if !latest.contains(kind), latest.count >= configuration.maximumKinds, let oldest = latest.last
    {
      uses.removeAll { $0.kind == oldest }
    }
  }

  private mutating func change(_ now: Int64) { epoch = max(epoch + 1, now) }

  private mutating func begin(_ now: Int64, openedAt: Int64?) {
    change(now)
    self.openedAt = openedAt
    probe = nil
    failures = []
    total = []
  }

  private func reply(_ decision: Circuit.Decision, _ now: Int64) -> Circuit.Reply {
    var state = Circuit.State.closed
    var wait: Int64 = 0
    if let openedAt {
      state = now < openedAt + openMilliseconds ? .open : .halfOpen
      wait =
        state == .open ? openedAt + openMilliseconds - now : max((probe?.until ?? now) - now, 0)
    }
    return Circuit.Reply(decision: decision, epoch: epoch, state: state, wait: wait)
  }
}
