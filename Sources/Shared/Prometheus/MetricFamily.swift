/// A Prometheus metric that this process exports, with its type, help text and samples.
package struct MetricFamily: Hashable, Sendable {
  package enum Kind: String, Hashable, Sendable, CaseIterable {
    case counter, gauge, histogram, summary, untyped
  }

  package var name: MetricName
  package var kind: Kind

  /// The help text, or empty if there is none.
  package var help: String

  package var samples: [Sample]

  package init(_ name: MetricName, _ kind: Kind, help: String = "", samples: [Sample] = []) {
    self.name = name
    self.kind = kind
    self.help = help
    self.samples = samples
  }

  /// Adds the samples of one histogram series: cumulative buckets, sum and count.
  ///
  /// `bounds` are the ascending upper bounds, without infinity. `counts` are the observations per
  /// bucket, not cumulative, followed by those above the last bound.
  package mutating func appendHistogram(
    labels: [MetricLabel], bounds: [Double], counts: [UInt64], sum: Double
  ) {
    var cumulative: UInt64 = 0
    for (index, count) in counts.enumerated() {
      cumulative += count
      let bound = index < bounds.count ? bounds[index] : Double.infinity
      let le = MetricLabel(sanitizing: "le", ExpositionEncoder.text(of: bound))
      samples.append(
        Sample(name.appending("_bucket"), labels: labels + [le], value: Double(cumulative)))
    }
    samples.append(Sample(name.appending("_sum"), labels: labels, value: sum))
    samples.append(Sample(name.appending("_count"), labels: labels, value: Double(cumulative)))
  }
}

/// One line of a `/metrics` response: a series and its value.
package struct Sample: Hashable, Sendable {
  /// The family's name, with a suffix such as `_bucket` where one applies.
  package var name: MetricName
  package var labels: [MetricLabel]
  package var value: Double

  /// Milliseconds since 1970. If nil, the scraper uses the time of the scrape.
  package var timestampMilliseconds: Int64?

  package init(
    _ name: MetricName, labels: [MetricLabel] = [], value: Double,
    timestampMilliseconds: Int64? = nil
  ) {
    self.name = name
    self.labels = labels
    self.value = value
    self.timestampMilliseconds = timestampMilliseconds
  }
}
