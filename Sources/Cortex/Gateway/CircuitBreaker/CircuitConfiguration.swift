/// When a circuit opens, and how it closes again.
struct CircuitConfiguration: Sendable, Hashable {
  /// So many failures within `window` open it.
  var failureThreshold = 3
  /// How far back failures and slow calls count.
  var window = Duration.seconds(120)
  /// A call is slow if its robust z-score (`LatencySamples`) is above this.
  var slowScore = 2.0
  /// A greater share of slow calls among those judged within `window` opens it.
  var slowShare = 0.5
  /// A call is judged by no fewer latencies than these, and the share is one of no fewer calls.
  var minimumSamples = 10
  /// For how long nothing is let through once it has opened. Then it is half-open.
  var openDuration = Duration.seconds(60)
  /// For how long a probe has its place unless it is renewed: so long after its process has died,
  /// another may probe.
  var probeLease = Duration.seconds(30)
  /// Latencies that are kept of each kind of call.
  var samplesPerKind = 64
  /// Kinds of calls whose latencies are kept; the one used least recently makes room.
  var maximumKinds = 64

  // MARK: As the circuit counts, in memory and in Redis: within bounds, times in milliseconds.

  static let slots: Int64 = 12

  var failures: Int { min(max(failureThreshold, 1), 1000) }
  var samples: Int { min(max(samplesPerKind, 2), 1000) }
  var kinds: Int { min(max(maximumKinds, 1), 1000) }
  var windowMilliseconds: Int64 { window.boundedMilliseconds }
  var openMilliseconds: Int64 { openDuration.boundedMilliseconds }
  var leaseMilliseconds: Int64 { probeLease.boundedMilliseconds }
  /// Slow calls are counted in slots of this length, so that they cost the same at any rate.
  var slotMilliseconds: Int64 { (windowMilliseconds + Self.slots - 1) / Self.slots }
}

extension Duration {
  /// From 1 ms to a day.
  fileprivate var boundedMilliseconds: Int64 { min(max(millisecondsRoundedDown, 1), 86_400_000) }
}
