/// Encodes scraped metric families in the format that the scraper requested, in chunks.
///
/// For each family, call ``begin(_:)``, then ``append(_:from:)`` for each selection of scraped
/// samples until it returns nil, then ``end()`` until it returns true. Call ``finish()`` last.
/// Drain ``sink`` whenever ``isFull`` is true.
package struct FamilyWriter {
  /// The output that the caller has not drained yet.
  package let sink: ByteSink

  private let output: NegotiatedFormat
  private var textWriter: TextWriter
  private var protobufWriter: ProtobufFamilyWriter
  private let chunk: Int

  /// Creates a writer with an approximate chunk size in bytes.
  package init(_ output: NegotiatedFormat, chunk: Int = 256 * 1024) {
    self.output = output
    self.chunk = chunk
    sink = ByteSink(capacity: chunk + 8192)
    textWriter = TextWriter(output, sink: sink)
    protobufWriter = ProtobufFamilyWriter(output, sink: sink)
  }

  /// Whether the sink holds a full chunk.
  package var isFull: Bool { sink.count >= chunk }

  package mutating func begin(_ metadata: FamilyMetadata) {
    if output.format == .protobuf {
      protobufWriter.begin(metadata)
    } else {
      textWriter.writeMetadata(metadata)
    }
  }

  /// Writes samples until the sink is full, starting at the sample index `record`, or at the first
  /// sample if it is nil.
  ///
  /// - Returns: The sample index to resume at, or nil if the selection is complete.
  package mutating func append(_ selection: SampleSelection, from record: Int?) -> Int? {
    guard output.format != .protobuf else {
      protobufWriter.append(selection)
      return nil
    }
    let next = textWriter.writeSamples(
      selection, from: record ?? selection.part.records.lowerBound, limit: chunk)
    return next < selection.part.records.upperBound ? next : nil
  }

  /// Writes the rest of the family until the sink is full.
  ///
  /// - Returns: Whether the family is complete. If not, drain the sink and call this again.
  package mutating func end() -> Bool {
    output.format != .protobuf || protobufWriter.end(limit: chunk)
  }

  package mutating func finish() {
    if output.format == .openMetrics { sink.append("# EOF\n") }
  }
}
