/// Decodes and validates the `Metric` messages of a protobuf scrape response. Each becomes a
/// ``MetricPoint``: the values of one series. Creation times are only validated.
///
/// The field numbers are from
/// https://github.com/prometheus/client_model/blob/master/io/prometheus/client/metrics.proto.
enum MetricDecoder {
  /// Where the name and the value of a label are.
  typealias Label = (name: Range<Int>, value: Range<Int>)

  /// Most histograms have no more buckets than this.
  private static let usualBucketCount = 16

  /// Decodes a `Metric` message, and passes each of its labels to `receive`.
  ///
  /// `kind` is the type of its family. Pass nil if the message has already been validated.
  @inline(__always)
  static func point(
    _ bytes: UnsafeBufferPointer<UInt8>, _ range: Range<Int>, of kind: FamilyKind?,
    receive: (Label) throws(ProtobufError) -> Void
  ) throws(ProtobufError) -> MetricPoint {
    var reader = ProtobufReader(bytes, range)
    while let label = reader.nextShortBytes(ofField: 1) {
      try receive(locateLabel(bytes, label, validates: kind != nil))
    }
    if let value = plainValue(reader, of: kind) {
      return MetricPoint(content: .value(value, exemplar: nil))
    }
    var point = MetricPoint(content: .value(0, exemplar: nil))
    var hasContent = false
    while let (fieldNumber, value) = try reader.next() {
      if let kind, (2...5).contains(fieldNumber) || fieldNumber == 7,
        fieldNumber != kind.protobufField
      {
        throw ProtobufError(reason: "the value of a metric is not of the family's type")
      }
      switch fieldNumber {
      case 1: try receive(locateLabel(bytes, value.range(), validates: kind != nil))
      case 2, 3, 5:
        point.content = try simple(bytes, value.range())
        hasContent = true
      case 4:
        point.content = .summary(try summary(bytes, value.range()))
        hasContent = true
      case 6: point.timestamp = try value.signed()
      case 7:
        point.content = .histogram(try histogram(bytes, value.range()))
        hasContent = true
      default: break
      }
    }
    guard hasContent else { throw ProtobufError(reason: "a metric has no value") }
    return point
  }

  /// Returns the value of a gauge or a counter if the rest of its `Metric` has nothing else.
  @inline(__always)
  private static func plainValue(_ rest: ProtobufReader, of kind: FamilyKind?) -> Double? {
    var rest = rest
    let number: UInt8 = rest.isAtEnd ? 0 : rest.bytes[rest.position] >> 3
    let isGaugeCounterOrUntyped = number == 2 || number == 3 || number == 5
    let hasFamilysType = kind == nil || kind?.protobufField == UInt64(number)
    guard isGaugeCounterOrUntyped, hasFamilysType,
      let range = rest.nextShortBytes(ofField: number), rest.isAtEnd
    else { return nil }
    var fields = ProtobufReader(rest.bytes, range)
    let value = fields.nextDouble(ofField: 1)
    return fields.isAtEnd ? value : nil
  }

  static func label(
    _ bytes: UnsafeBufferPointer<UInt8>, _ range: Range<Int>
  ) throws(ProtobufError) -> SeriesLabel {
    SeriesLabel(try locateLabel(bytes, range, validates: true), in: bytes)
  }

  @inline(__always)
  private static func locateLabel(
    _ bytes: UnsafeBufferPointer<UInt8>, _ range: Range<Int>, validates: Bool
  ) throws(ProtobufError) -> Label {
    var reader = ProtobufReader(bytes, range)
    guard let name = reader.nextShortBytes(ofField: 1),
      let value = reader.nextShortBytes(ofField: 2), reader.isAtEnd
    else { return try locateUnusualLabel(bytes, range, validates: validates) }
    if validates {
      try reader.validateText(name)
      try reader.validateText(value)
    }
    return (name, value)
  }

  /// A label whose fields are long, missing, repeated or in another order.
  private static func locateUnusualLabel(
    _ bytes: UnsafeBufferPointer<UInt8>, _ range: Range<Int>, validates: Bool
  ) throws(ProtobufError) -> Label {
    var reader = ProtobufReader(bytes, range)
    var label: Label = (0..<0, 0..<0)
    while let (fieldNumber, value) = try reader.next() {
      guard fieldNumber <= 2 else { continue }
      let text = try value.range()
      if validates { try reader.validateText(text) }
      if fieldNumber == 1 { label.name = text } else { label.value = text }
    }
    return label
  }

  /// Reads `Gauge`, `Counter` or `Untyped`.
  private static func simple(
    _ bytes: UnsafeBufferPointer<UInt8>, _ range: Range<Int>
  ) throws(ProtobufError) -> MetricPoint.Content {
    var reader = ProtobufReader(bytes, range)
    var result = 0.0
    var found: MetricPoint.Exemplar?
    while let (fieldNumber, value) = try reader.next() {
      switch fieldNumber {
      case 1: result = try value.double()
      case 2: found = try exemplar(bytes, value.range())
      case 3: _ = try time(bytes, value.range())
      default: break
      }
    }
    return .value(result, exemplar: found)
  }

  private static func summary(
    _ bytes: UnsafeBufferPointer<UInt8>, _ range: Range<Int>
  ) throws(ProtobufError) -> MetricPoint.Summary {
    var reader = ProtobufReader(bytes, range)
    var summary = MetricPoint.Summary()
    while let (fieldNumber, value) = try reader.next() {
      switch fieldNumber {
      case 1: summary.count = try value.unsigned()
      case 2: summary.sum = try value.double()
      case 3:
        var fields = ProtobufReader(bytes, try value.range())
        var quantile = MetricPoint.Quantile()
        while let (fieldNumber, value) = try fields.next() {
          if fieldNumber == 1 { quantile.quantile = try value.double() }
          if fieldNumber == 2 { quantile.value = try value.double() }
        }
        summary.quantiles.append(quantile)
      case 4: _ = try time(bytes, value.range())
      default: break
      }
    }
    return summary
  }

  private static func exemplar(
    _ bytes: UnsafeBufferPointer<UInt8>, _ range: Range<Int>
  ) throws(ProtobufError) -> MetricPoint.Exemplar {
    var reader = ProtobufReader(bytes, range)
    var exemplar = MetricPoint.Exemplar()
    while let (fieldNumber, value) = try reader.next() {
      switch fieldNumber {
      case 1: exemplar.labels.append(try label(bytes, value.range()))
      case 2: exemplar.value = try value.double()
      case 3: exemplar.timestamp = try time(bytes, value.range())
      default: break
      }
    }
    return exemplar
  }

  /// Reads a `google.protobuf.Timestamp`.
  private static func time(
    _ bytes: UnsafeBufferPointer<UInt8>, _ range: Range<Int>
  ) throws(ProtobufError) -> UnixTime {
    var reader = ProtobufReader(bytes, range)
    var time = UnixTime()
    while let (fieldNumber, value) = try reader.next() {
      switch fieldNumber {
      case 1: time.seconds = try value.signed()
      case 2: time.nanoseconds = Int32(truncatingIfNeeded: try value.signed())
      default: break
      }
    }
    guard (0..<1_000_000_000).contains(time.nanoseconds),
      time.seconds.magnitude < UnixTime.endOfSeconds.magnitude
    else {
      throw ProtobufError(reason: "a time is out of range")
    }
    return time
  }

  /// Decodes a `Histogram` message. Native buckets are validated but not decoded.
  private static func histogram(
    _ bytes: UnsafeBufferPointer<UInt8>, _ range: Range<Int>
  ) throws(ProtobufError) -> MetricPoint.Histogram {
    var reader = ProtobufReader(bytes, range)
    var histogram = MetricPoint.Histogram()
    var native = NativeHistogramValidator()
    while let (fieldNumber, value) = try reader.next() {
      switch fieldNumber {
      case 1:
        native.count = try value.unsigned()
        histogram.count = histogram.count ?? Double(native.count)
      case 2: histogram.sum = try value.double()
      case 3:
        if histogram.buckets.isEmpty { histogram.buckets.reserveCapacity(usualBucketCount) }
        histogram.buckets.append(try bucket(bytes, value.range()))
      case 4:
        native.floatCount = try value.double()
        histogram.count = native.floatCount
      case 5...14: try native.read(fieldNumber, value, bytes)
      case 16: histogram.nativeExemplars.append(try exemplar(bytes, value.range()))
      case 15: _ = try time(bytes, value.range())
      default: break
      }
    }
    native.sum = histogram.sum ?? 0
    try native.finish()
    histogram.isNative = native.isNative
    return histogram
  }

  private static func bucket(
    _ bytes: UnsafeBufferPointer<UInt8>, _ range: Range<Int>
  ) throws(ProtobufError) -> MetricPoint.Bucket {
    var reader = ProtobufReader(bytes, range)
    var bucket = MetricPoint.Bucket()
    while let (fieldNumber, value) = try reader.next() {
      switch fieldNumber {
      case 1: bucket.count = Double(try value.unsigned())
      case 2: bucket.upperBound = try value.double()
      case 3: bucket.exemplar = try exemplar(bytes, value.range())
      case 4: bucket.count = try value.double()
      default: break
      }
    }
    return bucket
  }
}

extension SeriesLabel {
  /// Copies a label that has been validated.
  init(_ label: MetricDecoder.Label, in bytes: UnsafeBufferPointer<UInt8>) {
    self.init(
      String(decoding: bytes[label.name], as: UTF8.self),
      String(decoding: bytes[label.value], as: UTF8.self))
  }
}
