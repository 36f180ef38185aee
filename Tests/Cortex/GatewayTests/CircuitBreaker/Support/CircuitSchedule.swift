import TestSupport

@testable import Gateway

/// A random sequence of commands and time steps. Calls are reported out of order, twice or never.
struct CircuitSchedule {
  struct Step {
    let now: Int64
    let command: Circuit.Command
  }

  let configuration: CircuitConfiguration
  private let mayGoBack: Bool
  private var random: SeededRandom
  private var now: Int64
  private var epochs: [Int64] = []
  /// The percentage of calls that fail.
  private let failures: Int
  private let kinds: [CallKind]
  /// For a while most calls are slow.
  private var isSlow = false

  init(seed: UInt64, mayGoBack: Bool) {
    self.mayGoBack = mayGoBack
    random = SeededRandom(seed: seed)
    now = Int64.random(in: 0...1_700_000_000_000, using: &random)
    failures = [0, 2, 15].randomElement(using: &random) ?? 0
    let models = ["a", "b", "b b", "c", "ü"].prefix(Int.random(in: 1...5, using: &random))
    kinds = models.flatMap { [CallKind(model: $0, effort: "high"), CallKind(model: $0)] }
    var configuration = CircuitConfiguration()
    configuration.failureThreshold = Int.random(in: 1...5, using: &random)
    configuration.window = .milliseconds(Int.random(in: 20...3000, using: &random))
    configuration.openDuration = .milliseconds(Int.random(in: 20...2000, using: &random))
    configuration.probeLease = .milliseconds(Int.random(in: 20...1000, using: &random))
    configuration.slowZScore = Double.random(in: 0.5...4, using: &random)
    configuration.slowCallRatio = [0, 0.25, 0.5, 0.9].randomElement(using: &random) ?? 0.5
    configuration.minimumSamples = Int.random(in: 2...6, using: &random)
    configuration.samplesPerKind = Int.random(in: 6...20, using: &random)
    configuration.maximumKinds = Int.random(in: 1...3, using: &random)
    self.configuration = configuration
  }

  mutating func next() -> Step {
    switch Int.random(in: 0..<100, using: &random) {
    case 0..<50: now += Int64.random(in: 0...20, using: &random)
    case 50..<60: now += Int64.random(in: 0...1500, using: &random)
    case 60..<62: now += Int64.random(in: 0...10_000, using: &random)
    // Jump exactly to a deadline.
    case 64..<70:
      let lengths = [
        configuration.windowMilliseconds, configuration.openMilliseconds,
        configuration.leaseMilliseconds,
      ]
      now += lengths.randomElement(using: &random) ?? 0
    case 62..<64 where mayGoBack: now = max(0, now - Int64.random(in: 0...5000, using: &random))
    default: break
    }
    if Int.random(in: 0..<25, using: &random) == 0 { isSlow.toggle() }
    return Step(now: now, command: command())
  }

  mutating func observe(_ reply: Circuit.Reply, to step: Step) {
    if step.command == .admit, reply.decision != .rejected { epochs.append(reply.epoch) }
    if epochs.count > 12 { epochs.removeFirst() }
  }

  private mutating func command() -> Circuit.Command {
    guard let index = epochs.indices.randomElement(using: &random) else { return .admit }
    let epoch = epochs[index]
    switch Int.random(in: 0..<100, using: &random) {
    case 0..<40: return .admit
    case 40..<48: return .renew(epoch: epoch)
    case 48..<52: return .currentState
    case 52..<54: return .report(epoch: epoch + Int64.random(in: -2...2, using: &random), .failure)
    default:
      // Some calls are reported twice.
      if Int.random(in: 0..<5, using: &random) > 0 { epochs.remove(at: index) }
      return .report(epoch: epoch, outcome())
    }
  }

  private mutating func outcome() -> Circuit.Outcome {
    let number = Int.random(in: 0..<100, using: &random)
    if number < failures { return .failure }
    guard number < 95, let kind = kinds.randomElement(using: &random) else { return .abandoned }
    let usual = 100 + Int.random(in: 0...60, using: &random)
    let latency =
      switch Int.random(in: 0..<30, using: &random) {
      case 0: 1_000_000_000
      case 1: 0
      default: isSlow ? usual * Int.random(in: 1...10, using: &random) : usual
      }
    return .success(kind, latency: .milliseconds(latency))
  }
}
