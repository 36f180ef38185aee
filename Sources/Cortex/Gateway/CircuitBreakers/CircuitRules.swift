/// When a circuit opens, and how it closes again.
package struct CircuitRules: Sendable, Hashable {
  /// So many failures within ``window`` open it.
  package var failureThreshold = 3
  /// How far back failures and slow calls count.
  package var window = Duration.seconds(120)
  /// A call is slow if its robust z-score (``LatencySamples``) is above this.
  package var slowScore = 2.0
  /// A greater share of slow calls among those judged within ``window`` opens it.
  package var slowShare = 0.5
  /// A call is judged by no fewer latencies than these, and the share is one of no fewer calls.
  package var minimumSamples = 10
  /// For how long nothing is let through once it has opened. Then it is half-open.
  package var openTime = Duration.seconds(60)
  /// For how long a probe has its place unless it is renewed: so long after its process has died,
  /// another may probe.
  package var probeLease = Duration.seconds(30)
  /// Latencies that are kept of each kind of call.
  package var samplesPerKind = 64
  /// Kinds of calls whose latencies are kept; the one used least recently makes room.
  package var maximumKinds = 64

  package init() {}

  /// What is wrong with the settings, for an operator; empty if all is well. Rules with faults work
  /// as if the nearest possible value had been set.
  package var faults: [String] {
    var faults: [String] = []
    func check(_ isFine: Bool, _ fault: String) { if !isFine { faults.append(fault) } }
    check((1...1000).contains(failureThreshold), "the failure threshold must be from 1 to 1000")
    check(Self.times.contains(window), "the evaluation window must be from 1 s to 1 day")
    check(Self.times.contains(openTime), "the time until half-open must be from 1 s to 1 day")
    check(Self.times.contains(probeLease), "the lease of probes must be from 1 s to 1 day")
    check(slowScore > 0 && slowScore.isFinite, "the z-score of slow calls must be positive")
    check((0..<1).contains(slowShare), "the share of slow calls must be from 0 to below 1")
    check((2...samples).contains(minimumSamples), "at least 2 and at most \(samples) samples")
    check((2...1000).contains(samplesPerKind), "latencies kept must be from 2 to 1000 of each kind")
    check((1...1000).contains(maximumKinds), "kinds of calls must be from 1 to 1000")
    return faults
  }

  private static let times = Duration.seconds(1) ... .seconds(86_400)

  // MARK: As the circuit counts, in memory and in Redis: within bounds, times in milliseconds.

  static let slots: Int64 = 12

  var failures: Int { min(max(failureThreshold, 1), 1000) }
  var samples: Int { min(max(samplesPerKind, 2), 1000) }
  var kinds: Int { min(max(maximumKinds, 1), 1000) }
  var windowLength: Int64 { window.boundedMilliseconds }
  var openLength: Int64 { openTime.boundedMilliseconds }
  var leaseLength: Int64 { probeLease.boundedMilliseconds }
  /// Slow calls are counted in slots of this length, so that they cost the same at any rate.
  var slotLength: Int64 { (windowLength + Self.slots - 1) / Self.slots }
}

extension Duration {
  /// Whole ones, rounded down; may be negative.
  var milliseconds: Int64 {
    let (seconds, attoseconds) = components
    return seconds.multipliedReportingOverflow(by: 1000).overflow
      ? (seconds < 0 ? .min / 2 : .max / 2) : seconds * 1000 + attoseconds / 1_000_000_000_000_000
  }

  /// From 1 ms to a day.
  fileprivate var boundedMilliseconds: Int64 { min(max(milliseconds, 1), 86_400_000) }
}
