/// The thresholds and timeouts of a circuit breaker.
struct CircuitConfiguration: Sendable, Hashable {
  /// The number of failures within `window` that opens the circuit.
  var failureThreshold = 3
  /// How far back failures and slow calls count.
  var window = Duration.seconds(120)
  /// A call is slow if its latency's z-score among similar calls (`LatencySamples`) is above this.
  var slowZScore = 2.0
  /// The circuit opens if more than this fraction of the calls within `window` are slow.
  var slowCallRatio = 0.5
  /// The latencies needed to judge a call as slow, and the judged calls needed for `slowCallRatio`.
  var minimumSamples = 10
  /// How long the circuit stays open before it becomes half-open.
  var openDuration = Duration.seconds(60)
  /// How long the trial call (probe) of a half-open circuit excludes other calls, unless its
  /// process renews this lease.
  var probeLease = Duration.seconds(30)
  /// The number of latencies kept per `CallKind`.
  var samplesPerKind = 64
  /// The number of call kinds tracked. The least recently used one is evicted.
  var maximumKinds = 64

  // MARK: Clamped values, used both in memory and in Redis

  /// The number of time buckets (slots) into which `window` is divided.
  static let slots: Int64 = 12

  var failures: Int { min(max(failureThreshold, 1), 1000) }
  var samples: Int { min(max(samplesPerKind, 2), 1000) }
  var kinds: Int { min(max(maximumKinds, 1), 1000) }
  var windowMilliseconds: Int64 { window.boundedMilliseconds }
  var openMilliseconds: Int64 { openDuration.boundedMilliseconds }
  var leaseMilliseconds: Int64 { probeLease.boundedMilliseconds }
  /// Slow calls are counted in slots of this length, so that memory does not grow with traffic.
  var slotMilliseconds: Int64 { (windowMilliseconds + Self.slots - 1) / Self.slots }
}

extension Duration {
  /// From 1 ms to a day.
  fileprivate var boundedMilliseconds: Int64 { min(max(millisecondsRoundedDown, 1), 86_400_000) }
}
