/// The thresholds and timeouts of a circuit breaker.
struct CircuitConfiguration: Sendable, Hashable {
  /// The number of failures within `window` that opens the circuit.
  var failureThreshold = 3
  /// How far back failures and slow calls count.
  var window = Duration.seconds(120)
  /// A call is slow if its robust z-score (`LatencySamples`) is above this.
  var slowScore = 2.0
  /// The circuit opens if more than this share of the classified calls within `window` are slow.
  var slowShare = 0.5
  /// The samples needed to classify a call, and the classified calls needed to apply `slowShare`.
  var minimumSamples = 10
  /// How long the circuit stays open before it becomes half-open.
  var openDuration = Duration.seconds(60)
  /// How long a probe's lease lasts without renewal. After that, another call may probe.
  var probeLease = Duration.seconds(30)
  /// The number of latencies kept per `CallKind`.
  var samplesPerKind = 64
  /// The number of call kinds tracked. The least recently used one is evicted.
  var maximumKinds = 64

  // MARK: Clamped values, used both in memory and in Redis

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
