/// A wire format for Prometheus metrics.
package enum ExpositionFormat: Hashable, Sendable, CaseIterable {
  /// https://prometheus.io/docs/instrumenting/exposition_formats/#text-based-format
  case text
  /// https://github.com/prometheus/OpenMetrics/blob/v1.0.0/specification/OpenMetrics.md
  case openMetrics
  /// `io.prometheus.client.MetricFamily` messages, each prefixed with its length as a varint.
  case protobuf

  /// Selects the format for a `Content-Type`. As in Prometheus, an unknown type means text.
  package init(contentType: String) {
    let range = MediaRange(contentType[...])
    switch range.type {
    case "application/openmetrics-text": self = .openMetrics
    case "application/vnd.google.protobuf": self = .protobuf
    default: self = .text
    }
  }

  /// Detects the format of a file: OpenMetrics if it ends with `# EOF`, otherwise text.
  package init(sniffing bytes: some BidirectionalCollection<UInt8>) {
    let marker = "# EOF".utf8
    var end = bytes.endIndex
    while end > bytes.startIndex, bytes[bytes.index(before: end)] == UInt8(ascii: "\n") {
      end = bytes.index(before: end)
    }
    self = bytes[..<end].suffix(marker.count).elementsEqual(marker) ? .openMetrics : .text
  }
}
