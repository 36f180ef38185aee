/// The protobuf wire format: https://protobuf.dev/programming-guides/encoding/.
extension ByteSink {
  func writeVarint(_ value: UInt64) {
    var value = value
    while value >= 0x80 {
      append(UInt8(truncatingIfNeeded: value) | 0x80)
      value >>= 7
    }
    append(UInt8(truncatingIfNeeded: value))
  }

  /// Writes a field's tag. The wire `type` is 0 for a varint, 1 for 64 bits, 2 for
  /// length-delimited.
  private func writeKey(_ fieldNumber: UInt64, _ type: UInt64) {
    writeVarint(fieldNumber << 3 | type)
  }

  func writeField(_ fieldNumber: UInt64, _ value: UInt64) {
    writeKey(fieldNumber, 0)
    writeVarint(value)
  }

  func writeField(_ fieldNumber: UInt64, _ value: Double) {
    writeKey(fieldNumber, 1)
    for shift in 0..<8 { append(UInt8(truncatingIfNeeded: value.bitPattern >> (shift * 8))) }
  }

  func writeField(_ fieldNumber: UInt64, _ text: String) {
    writeKey(fieldNumber, 2)
    writeVarint(UInt64(text.utf8.count))
    append(text)
  }

  func writeField(_ fieldNumber: UInt64, _ message: ByteSink) {
    writeKey(fieldNumber, 2)
    writeVarint(UInt64(message.count))
    append(message)
  }

  /// Writes the key and length of an embedded message. The caller appends its `count` bytes.
  func beginMessage(_ fieldNumber: UInt64, count: Int) {
    writeKey(fieldNumber, 2)
    writeVarint(UInt64(count))
  }
}

extension ByteSink {
  /// Encodes an embedded message into its own buffer, because its length must be written first.
  private static func message(_ body: (ByteSink) -> Void) -> ByteSink {
    let sink = ByteSink(capacity: 256)
    body(sink)
    return sink
  }

  func writeLabel(_ fieldNumber: UInt64, _ label: SeriesLabel) {
    let name = label.name.utf8.count
    let value = label.value.utf8.count
    beginMessage(
      fieldNumber,
      count: 2 + Self.varintLength(name) + name + Self.varintLength(value) + value)
    writeField(1, label.name)
    writeField(2, label.value)
  }

  private static func varintLength(_ value: Int) -> Int {
    max(1, (64 - UInt64(value).leadingZeroBitCount + 6) / 7)
  }

  /// Writes the labels and values of one series as a `Metric` message of Prometheus'
  /// `metrics.proto`, which defines the field numbers here.
  func writeMetric(_ point: MetricPoint, _ kind: FamilyKind) {
    for label in point.labels { self.writeLabel(1, label) }
    switch point.content {
    case .value(let value, let exemplar, let created):
      let message = Self.message { message in
        message.writeField(1, value)
        guard kind == .counter else { return }
        if let exemplar { message.writeField(2, Self.exemplar(exemplar)) }
        if let created { message.writeField(3, Self.time(created)) }
      }
      writeField(kind == .counter ? 3 : kind.protobufType == 1 ? 2 : 5, message)
    case .summary(let summary): writeField(4, Self.summary(summary))
    case .histogram(let histogram): writeField(7, Self.histogram(histogram))
    }
    if let timestamp = point.timestamp { writeField(6, UInt64(bitPattern: timestamp)) }
  }

  private static func summary(_ summary: MetricPoint.Summary) -> ByteSink {
    message { message in
      if let count = summary.count { message.writeField(1, count) }
      if let sum = summary.sum { message.writeField(2, sum) }
      for quantile in summary.quantiles {
        message.writeField(
          3,
          Self.message {
            $0.writeField(1, quantile.quantile)
            $0.writeField(2, quantile.value)
          })
      }
      if let created = summary.created { message.writeField(4, time(created)) }
    }
  }

  private static func histogram(_ histogram: MetricPoint.Histogram) -> ByteSink {
    message { message in
      if let count = histogram.count.flatMap({ UInt64(exactly: $0) }) {
        message.writeField(1, count)
      }
      if let sum = histogram.sum { message.writeField(2, sum) }
      // Readers add a +Inf bucket unless it is the last one.
      for bucket in histogram.buckets.sorted(by: { $0.upperBound < $1.upperBound }) {
        message.writeField(3, self.bucket(bucket))
      }
      if let created = histogram.created { message.writeField(15, time(created)) }
    }
  }

  private static func bucket(_ bucket: MetricPoint.Bucket) -> ByteSink {
    message { message in
      if let count = UInt64(exactly: bucket.count) { message.writeField(1, count) }
      message.writeField(2, bucket.upperBound)
      if let exemplar = bucket.exemplar { message.writeField(3, self.exemplar(exemplar)) }
    }
  }

  private static func exemplar(_ exemplar: MetricPoint.Exemplar) -> ByteSink {
    message { message in
      for label in exemplar.labels { message.writeLabel(1, label) }
      message.writeField(2, exemplar.value)
      if let timestamp = exemplar.timestamp { message.writeField(3, time(timestamp)) }
    }
  }

  private static func time(_ time: UnixTime) -> ByteSink {
    message { message in
      message.writeField(1, UInt64(bitPattern: time.seconds))
      message.writeField(2, UInt64(UInt32(bitPattern: time.nanoseconds)))
    }
  }
}
