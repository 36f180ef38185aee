/// The latencies of all kinds of calls, of a bounded number of kinds.
struct LatencyTable: Sendable, Hashable {
  struct Entry: Sendable, Hashable {
    /// When it was used last, in uses of the table.
    var used: Int64
    var samples: LatencySamples
  }

  private(set) var entries: [CallKind: Entry] = [:]
  private var uses: Int64 = 0

  /// See ``LatencySamples/judge(_:_:)``.
  mutating func judge(_ latency: Int64, of kind: CallKind, _ rules: CircuitRules) -> Bool? {
    uses += 1
    if entries[kind] == nil, entries.count >= rules.kinds,
      let oldest = entries.min(by: { $0.value.used < $1.value.used })
    {
      entries[oldest.key] = nil
    }
    var entry = entries[kind] ?? Entry(used: 0, samples: LatencySamples())
    entry.used = uses
    let isSlow = entry.samples.judge(latency, rules)
    entries[kind] = entry
    return isSlow
  }
}
