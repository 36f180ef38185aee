/// The circuit breaker's baseline for slow calls: recent latencies of similar calls, in ms.
///
/// A call is classified by its robust z-score (Iglewicz and Hoaglin): its distance from the median,
/// in units of 1.4826 times the median absolute deviation. Unlike a mean and standard deviation,
/// these are not skewed by one huge value. The unit is at least 1 ms and a tenth of the median, so
/// that nearly constant latencies do not make a small increase count as slow.
///
/// A slow call is stored as the threshold value. So the baseline rises only after more than half of
/// the stored calls were slow, and then only by one step at a time.
struct LatencySamples: Sendable, Hashable {
  /// Latencies are capped at one hour.
  static let maximum: Int64 = 3_600_000

  private(set) var values: [Int64] = []

  static func bounded(_ latency: Int64) -> Int64 { min(max(latency, 0), maximum) }

  /// Stores a latency and returns whether it is slow, or `nil` if there are too few samples.
  mutating func classify(_ latency: Int64, _ configuration: CircuitConfiguration) -> Bool? {
    let latency = Self.bounded(latency)
    guard values.count >= configuration.minimumSamples, let limit = limit(configuration.slowZScore)
    else {
      append(latency, configuration)
      return nil
    }
    let isSlow = Double(latency) > limit
    append(isSlow ? Int64(limit) : latency, configuration)
    return isSlow
  }

  /// The longest latency that is not slow.
  private func limit(_ score: Double) -> Double? {
    guard let median = Self.median(values) else { return nil }
    guard let deviation = Self.median(values.map { abs($0 - median) }) else { return nil }
    let unit = max(1.4826 * Double(deviation), 0.1 * Double(median), 1)
    return min(Double(median) + score * unit, Double(Self.maximum))
  }

  private mutating func append(_ latency: Int64, _ configuration: CircuitConfiguration) {
    values.append(latency)
    if values.count > configuration.samples {
      values.removeFirst(values.count - configuration.samples)
    }
  }

  /// Returns the lower middle value if the count is even.
  private static func median(_ values: [Int64]) -> Int64? {
    values.isEmpty ? nil : values.sorted()[(values.count - 1) / 2]
  }
}

/// An LRU cache of `LatencySamples` by call kind.
struct LatencyTable: Sendable, Hashable {
  struct Entry: Sendable, Hashable {
    /// The value of `uses` at the last access.
    var lastUse: Int64
    var samples: LatencySamples
  }

  private(set) var entries: [CallKind: Entry] = [:]
  private var uses: Int64 = 0

  /// Stores a latency and returns whether it is slow for its kind, or `nil` if that is unknown.
  mutating func classify(_ latency: Int64, of kind: CallKind, _ configuration: CircuitConfiguration)
    -> Bool?
  {
    uses += 1
    if entries[kind] == nil, entries.count >= configuration.kinds,
      let oldest = entries.min(by: { $0.value.lastUse < $1.value.lastUse })
    {
      entries[oldest.key] = nil
    }
    var entry = entries[kind] ?? Entry(lastUse: 0, samples: LatencySamples())
    entry.lastUse = uses
    let isSlow = entry.samples.classify(latency, configuration)
    entries[kind] = entry
    return isSlow
  }
}
