/// Copies a scraped protobuf `Metric` message with rewritten labels. Unknown fields are preserved.
/// Field numbers are from Prometheus' `metrics.proto`.
struct LabelRewriter {
  enum Message {
    case metric, counter, histogram, bucket, exemplar

    /// The type of the message embedded in a field, if that message can contain labels.
    func message(in field: UInt64) -> Message? {
      switch (self, field) {
      case (.metric, 3): .counter
      case (.metric, 7): .histogram
      case (.histogram, 3): .bucket
      case (.counter, 2), (.bucket, 3), (.histogram, 16): .exemplar
      default: nil
      }
    }
  }

  let rules: LabelRules
  /// The label to add, which identifies the scrape target.
  let sourceLabel: SeriesLabel?

  /// Appends the fields of the message in `range` to `copy`.
  func copy(
    _ range: Range<Int>, of bytes: UnsafeBufferPointer<UInt8>, as message: Message,
    to copy: ByteSink
  ) {
    let hasLabels = message == .metric || message == .exemplar
    var labels: [SeriesLabel] = []
    var reader = ProtobufReader(bytes, range)
    var start = reader.position
    // The parser has already validated the message.
    while let field = try? reader.next() {
      if case .bytes(let inner) = field.value, hasLabels, field.number == 1 {
        if let label = try? MetricDecoder.label(bytes, inner) { labels.append(label) }
      } else if case .bytes(let inner) = field.value,
        let child = message.message(in: field.number)
      {
        copy.writeMessage(field.number) { self.copy(inner, of: bytes, as: child, to: copy) }
      } else if let base = bytes.baseAddress {
        copy.append(base + start, reader.position - start)
      }
      start = reader.position
    }
    let added = message == .metric ? sourceLabel : nil
    for label in hasLabels ? rules.labels(labels, sourceLabel: added) : [] {
      copy.writeLabel(label)
    }
  }
}
