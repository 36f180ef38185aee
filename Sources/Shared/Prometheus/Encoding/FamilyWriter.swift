/// Encodes metric families in the negotiated format, in chunks.
///
/// For each family, call ``begin(_:)``, then ``append(_:from:)`` for each selection until it
/// returns nil, then ``end()``. Call ``finish()`` last. Drain ``sink`` whenever ``isFull`` is true.
package struct FamilyWriter {
  /// The output that the caller has not drained yet.
  package let sink: ByteSink

  private let output: NegotiatedFormat
  private var text: TextWriter
  private var messages: ProtobufFamilyWriter
  private let chunk: Int

  /// Creates a writer with an approximate chunk size in bytes. A protobuf message is never split.
  package init(_ output: NegotiatedFormat, chunk: Int = 256 * 1024) {
    self.output = output
    self.chunk = chunk
    sink = ByteSink(capacity: output.format == .protobuf ? 4096 : chunk + 8192)
    text = TextWriter(output, sink: sink)
    messages = ProtobufFamilyWriter(output, sink: sink)
  }

  /// Whether the sink holds a full chunk.
  package var isFull: Bool { sink.count >= chunk }

  package mutating func begin(_ head: FamilyMetadata) {
    if output.format == .protobuf { messages.begin(head) } else { text.head(head) }
  }

  /// Writes samples until the sink is full, starting at `record`, or at the first one if it is nil.
  ///
  /// - Returns: The record to resume at, or nil if the selection is complete.
  package mutating func append(_ selection: SampleSelection, from record: Int?) -> Int? {
    guard output.format != .protobuf else {
      messages.append(selection)
      return nil
    }
    let next = text.samples(
      selection, from: record ?? selection.part.records.lowerBound, limit: chunk)
    return next < selection.part.records.upperBound ? next : nil
  }

  package mutating func end() {
    if output.format == .protobuf { messages.end() }
  }

  package mutating func finish() {
    if output.format == .openMetrics { sink.append("# EOF\n") }
  }
}
