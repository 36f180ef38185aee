/// The response format for a scraper, selected by its `Accept` header.
///
/// See https://prometheus.io/docs/instrumenting/content_negotiation/.
package struct NegotiatedFormat: Hashable, Sendable {
  package var format: ExpositionFormat
  package var escaping: EscapingScheme

  /// Whether the scraper normalizes `le` and `quantile` values in text, as Prometheus 3 does.
  package var normalizesBounds: Bool

  /// The `Accept` header to send to scrape targets: the entries of the scraper's header that can be
  /// parsed here, unchanged, so that each target responds as it would to the scraper.
  package private(set) var sourceAccept = "text/plain;version=0.0.4,*/*;q=0.1"

  /// The format version that the scraper requested, or nil for the default.
  private var version: String?
  /// Whether the scraper negotiated escaping, so that `Content-Type` must report the scheme.
  private var reportsEscaping = false

  package init(_ format: ExpositionFormat, escaping: EscapingScheme = .underscores) {
    self.format = format
    self.escaping = escaping
    normalizesBounds = format == .protobuf
  }

  /// Selects the first supported entry with the highest quality, or text if there is none.
  ///
  /// `userAgent` identifies the version of Prometheus, for ``normalizesBounds``.
  package init(accept header: String?, userAgent: String? = nil) {
    self.init(.text)
    let ranges = MediaRange.list(header ?? "").filter { Self.format(of: $0) != nil }
    var best: MediaRange?
    for range in ranges where range.quality > (best?.quality ?? 0) { best = range }
    if let best {
      format = Self.format(of: best) ?? .text
      version = best.parameters["version"]
      // Prometheus names its scheme only for OpenMetrics 1.0.0 and text 1.0.0, but applies one
      // validation rule to all formats.
      let scheme = Self.scheme(of: best) ?? ranges.compactMap { Self.scheme(of: $0) }.first
      escaping = scheme ?? .underscores
      reportsEscaping = scheme != nil
      let entries = ranges.map(\.text).filter { $0.utf8.allSatisfy { $0 >= 0x20 && $0 < 0x7F } }
      if !entries.isEmpty { sourceAccept = entries.joined(separator: ",") }
    }
    if let major = Self.prometheusVersion(userAgent ?? "") {
      normalizesBounds = major >= 3
    } else {
      // Agents that embed the scraper of Prometheus 3 negotiate escaping.
      normalizesBounds = reportsEscaping || format == .protobuf
    }
  }

  private static func scheme(of range: MediaRange) -> EscapingScheme? {
    range.parameters["escaping"].flatMap { EscapingScheme(rawValue: $0) }
  }

  /// The major version in a `User-Agent` such as `Prometheus/3.5.3`.
  private static func prometheusVersion(_ userAgent: String) -> Int? {
    let product = "Prometheus/"
    guard userAgent.hasPrefix(product) else { return nil }
    return Int(userAgent.dropFirst(product.count).prefix { $0 != "." })
  }

  private static func format(of range: MediaRange) -> ExpositionFormat? {
    let version = range.parameters["version"]
    switch range.type {
    case "application/openmetrics-text":
      return version == nil || version == "1.0.0" || version == "0.0.1" ? .openMetrics : nil
    case "application/vnd.google.protobuf":
      let message = range.parameters["proto"] ?? "io.prometheus.client.MetricFamily"
      let isDelimited = range.parameters["encoding"] ?? "delimited" == "delimited"
      return message == "io.prometheus.client.MetricFamily" && isDelimited ? .protobuf : nil
    case "text/plain":
      return version == nil || version == "0.0.4" || version == "1.0.0" ? .text : nil
    case "text/*", "*/*": return .text
    default: return nil
    }
  }

  /// The `Content-Type` of the response.
  package var contentType: String {
    let suffix = reportsEscaping ? "; escaping=\(escaping.rawValue)" : ""
    return switch format {
    case .text:
      "text/plain; version=\(reportsEscaping ? version ?? "0.0.4" : "0.0.4"); charset=utf-8"
        + suffix
    case .openMetrics:
      "application/openmetrics-text; version=\(version ?? "1.0.0"); charset=utf-8" + suffix
    case .protobuf:
      "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; "
        + "encoding=delimited" + suffix
    }
  }

  /// The escaped name of the samples that have `suffix` in `part`, a run of one family's samples.
  package func name(of part: ExpositionPart, _ suffix: SampleSuffix) -> String {
    LabelRules(escaping: escaping).name(of: part, suffix)
  }
}
