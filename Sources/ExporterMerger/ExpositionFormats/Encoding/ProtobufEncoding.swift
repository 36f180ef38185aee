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

  private static func varintLength(_ value: Int) -> Int {
    value < 0x80 ? 1 : (Int.bitWidth - value.leadingZeroBitCount + 6) / 7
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
    withUnsafeBytes(of: value.bitPattern.littleEndian) {
      append($0.assumingMemoryBound(to: UInt8.self))
    }
  }

  func writeField(_ fieldNumber: UInt64, _ text: String) {
    beginMessage(fieldNumber, count: text.utf8.count)
    append(text)
  }

  func writeField(_ fieldNumber: UInt64, _ bytes: UnsafeBufferPointer<UInt8>) {
    beginMessage(fieldNumber, count: bytes.count)
    append(bytes)
  }

  /// Writes the key and length of an embedded message. The caller appends its `count` bytes.
  func beginMessage(_ fieldNumber: UInt64, count: Int) {
    writeKey(fieldNumber, 2)
    writeVarint(UInt64(count))
  }

  /// Writes an embedded message whose length is not known until `body` has appended it.
  ///
  /// - Parameter minimum: A lower bound on the length. It can save moving the message.
  @inline(__always)
  func writeMessage(_ fieldNumber: UInt64, minimum: Int = 0, _ body: () -> Void) {
    beginMessage(fieldNumber, count: minimum)
    let (start, reserved) = (count, Self.varintLength(minimum))
    body()
    var (length, position) = (count - start, start - reserved)
    let missing = Self.varintLength(length) - reserved
    assert(missing >= 0, "the message is shorter than its minimum")
    if missing > 0 { insertGap(at: start, count: missing) }
    while length >= 0x80 {
      replace(at: position, with: UInt8(truncatingIfNeeded: length) | 0x80)
      length >>= 7
      position += 1
    }
    replace(at: position, with: UInt8(truncatingIfNeeded: length))
  }
}

/// The messages of Prometheus' `metrics.proto`, which defines the field numbers here.
extension ByteSink {
  /// Writes a `LabelPair` field of a `Metric` or an `Exemplar`.
  func writeLabel(_ name: UnsafeBufferPointer<UInt8>, _ value: UnsafeBufferPointer<UInt8>) {
    let lengths = Self.varintLength(name.count) + Self.varintLength(value.count)
    beginMessage(1, count: 2 + lengths + name.count + value.count)
    writeField(1, name)
    writeField(2, value)
  }

  func writeLabel(_ label: SeriesLabel) { label.withUTF8(writeLabel) }

  /// Writes a label of a text line, with its escapes resolved.
  func writeLabel(_ name: LineReader.Token, _ value: LineReader.Token) {
    let length = name.bytes.count &+ value.bytes.count &+ 4
    if name.hasEscapes || value.hasEscapes { return writeUnescapedLabel(name, value) }
    if length >= 0x80 { return writeLabel(name.bytes, value.bytes) }
    // Each key and each length takes one byte.
    append(count: length &+ 2) { pair in
      (pair[0], pair[1]) = (1 << 3 | 2, UInt8(truncatingIfNeeded: length))
      (pair[2], pair[3]) = (1 << 3 | 2, UInt8(truncatingIfNeeded: name.bytes.count))
      ByteWords.copy(name.bytes, to: pair + 4)
      let rest = pair + 4 + name.bytes.count
      (rest[0], rest[1]) = (2 << 3 | 2, UInt8(truncatingIfNeeded: value.bytes.count))
      ByteWords.copy(value.bytes, to: rest + 2)
    }
  }

  private func writeUnescapedLabel(_ name: LineReader.Token, _ value: LineReader.Token) {
    writeMessage(1) {
      writeMessage(1) { TextEscapes.unescape(name.bytes) { append($0) } }
      writeMessage(2) { TextEscapes.unescape(value.bytes) { append($0) } }
    }
  }

  /// Writes a `Metric` field of a family. `values` appends the fields of the message for `kind`.
  @inline(__always)
  func writeMetric(
    _ kind: FamilyKind, labels: UnsafeBufferPointer<UInt8>, timestamp: Int64?, values: () -> Void
  ) {
    // Each kind of message has at least one `double`, which takes 11 bytes with the two keys.
    writeMessage(4, minimum: labels.count + 11) {
      append(labels)
      writeMessage(kind.protobufField, values)
      if let timestamp { writeField(6, UInt64(bitPattern: timestamp)) }
    }
  }

  /// Writes a `Metric` field with a single value.
  func writeMetric(
    _ kind: FamilyKind, labels: UnsafeBufferPointer<UInt8>, timestamp: Int64?, value: Double
  ) {
    writeMetric(kind, labels: labels, timestamp: timestamp) { writeField(1, value) }
  }

  /// Writes a `google.protobuf.Timestamp`.
  func writeField(_ fieldNumber: UInt64, _ time: UnixTime) {
    writeMessage(fieldNumber) {
      writeField(1, UInt64(bitPattern: time.seconds))
      writeField(2, UInt64(UInt32(bitPattern: time.nanoseconds)))
    }
  }
}
