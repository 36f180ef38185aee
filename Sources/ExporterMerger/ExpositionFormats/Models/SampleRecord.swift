/// The location of one sample in a scrape response: a text line without its newline, or a protobuf
/// `Metric` message. The parser creates one per sample, so that output can copy the original bytes.
struct SampleRecord: Sendable {
  struct Flags: OptionSet, Sendable {
    let rawValue: UInt8

    /// The line is not canonical: it has extra whitespace, a trailing comma or an unknown escape.
    static let irregular = Flags(rawValue: 1)
    /// The sample already has the label that will be added to identify its scrape target.
    static let reservedLabel = Flags(rawValue: 2)
    /// The sample has names that the text formats must quote.
    static let quotedNames = Flags(rawValue: 4)
    static let noBraces = Flags(rawValue: 8)
    static let timestamp = Flags(rawValue: 16)
    static let exemplar = Flags(rawValue: 32)
    static let duplicate = Flags(rawValue: 64)
  }

  let start: UInt32
  let end: UInt32
  /// The offset from `start` to the labels: after the opening brace, or after the name if there is
  /// none.
  let labels: UInt16
  let suffix: SampleSuffix
  var flags: Flags
  /// A hash of the name and labels that does not depend on label order.
  var hash: UInt32

  var range: Range<Int> { Int(start)..<Int(end) }
}
