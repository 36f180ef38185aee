/// The type of a Prometheus metric family, in any of the text, OpenMetrics and protobuf formats.
package enum FamilyKind: UInt8, Hashable, Sendable, CaseIterable {
  case unknown, counter, gauge, histogram, summary, gaugeHistogram, info, stateSet

  /// Parses the type in a `# TYPE` line. Fails if the format does not define it.
  init?(_ typeName: String, in format: ExpositionFormat) {
    let isOpenMetrics = format == .openMetrics
    switch typeName {
    case "counter": self = .counter
    case "gauge": self = .gauge
    case "histogram": self = .histogram
    case "summary": self = .summary
    case "untyped" where !isOpenMetrics: self = .unknown
    case "unknown" where isOpenMetrics: self = .unknown
    case "gaugehistogram" where isOpenMetrics: self = .gaugeHistogram
    case "info" where isOpenMetrics: self = .info
    case "stateset" where isOpenMetrics: self = .stateSet
    default: return nil
    }
  }

  /// The type in a `# TYPE` line. Types that text 0.0.4 lacks are written as gauges.
  func typeName(in format: ExpositionFormat) -> StaticString {
    switch self {
    case .counter: "counter"
    case .gauge: "gauge"
    case .histogram: "histogram"
    case .summary: "summary"
    case .unknown: format == .openMetrics ? "unknown" : "untyped"
    case .gaugeHistogram: format == .openMetrics ? "gaugehistogram" : "gauge"
    case .info: format == .openMetrics ? "info" : "gauge"
    case .stateSet: format == .openMetrics ? "stateset" : "gauge"
    }
  }

  /// The suffixes that sample names may add to the family's base name.
  package var suffixes: SampleSuffixes {
    switch self {
    case .unknown, .gauge, .stateSet: [.none]
    case .counter: [.none, .total, .created]
    case .histogram: [.bucket, .sum, .count, .created]
    case .summary: [.none, .sum, .count, .created]
    case .gaugeHistogram: [.bucket, .gaugeSum, .gaugeCount]
    case .info: [.none, .info]
    }
  }

  /// Removes `_total` from a counter's name, or `_info` from an info metric's.
  ///
  /// - Returns: Nil if the name lacks the suffix or consists only of it.
  package func stem(of name: String) -> String? {
    let end: SampleSuffix
    switch self {
    case .counter: end = .total
    case .info: end = .info
    default: return nil
    }
    let length = name.utf8.count - end.text.utf8.count
    guard length > 0, name.utf8.dropFirst(length).elementsEqual(end.text.utf8) else { return nil }
    return String(decoding: name.utf8.prefix(length), as: UTF8.self)
  }

  /// The type to declare when a family's name lacks the suffix that this type requires.
  package var fallbackKind: FamilyKind {
    switch self {
    case .counter: .unknown
    case .info: .gauge
    default: self
    }
  }

  /// The label that identifies a bucket or quantile in the text formats.
  package var boundLabel: String? {
    switch self {
    case .histogram, .gaugeHistogram: "le"
    case .summary: "quantile"
    default: nil
    }
  }

  /// The label that Prometheus 3 normalizes in text after a `# TYPE` line of this kind.
  package var normalizedLabel: String? { self == .gaugeHistogram ? nil : boundLabel }

  /// Whether a series is a single value, unlike a histogram or summary.
  package var isSimple: Bool {
    switch self {
    case .unknown, .counter, .gauge, .info, .stateSet: true
    case .histogram, .summary, .gaugeHistogram: false
    }
  }

  /// Whether this is a gauge, or is written as one in formats that lack the type.
  package var isGaugeLike: Bool { self == .gauge || self == .info || self == .stateSet }

  /// Converts a protobuf `MetricType`.
  init?(protobuf type: UInt64) {
    switch type {
    case 0: self = .counter
    case 1: self = .gauge
    case 2: self = .summary
    case 3: self = .unknown
    case 4: self = .histogram
    case 5: self = .gaugeHistogram
    default: return nil
    }
  }

  var protobufType: UInt64 {
    switch self {
    case .counter: 0
    case .gauge, .info, .stateSet: 1
    case .summary: 2
    case .unknown: 3
    case .histogram: 4
    case .gaugeHistogram: 5
    }
  }

  /// The number of the `Metric` field that holds the value.
  var protobufField: UInt64 {
    switch self {
    case .gauge, .info, .stateSet: 2
    case .counter: 3
    case .summary: 4
    case .unknown: 5
    case .histogram, .gaugeHistogram: 7
    }
  }
}
