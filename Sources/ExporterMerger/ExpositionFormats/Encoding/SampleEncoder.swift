/// Converts scraped text lines to the fields of protobuf `Metric` messages, in reused buffers.
///
/// Call ``select(_:for:)``, then ``read(_:in:takesBound:)`` for each line. The properties describe
/// the last line, and those that point into the line are valid as long as its bytes are.
struct SampleEncoder {
  /// The `LabelPair` fields, starting with the label that identifies the scrape target.
  let labels = ByteSink(capacity: 256)
  /// The value of `le` or `quantile`, if it was taken out of the labels.
  private(set) var bound: Double?
  /// The bound as it was scraped if protobuf would change its spelling, otherwise empty.
  let spelling = ByteSink(capacity: 64)
  var value: Double { FloatSyntax.value(of: valueText) ?? .nan }
  private(set) var valueText = UnsafeBufferPointer<UInt8>(start: nil, count: 0)
  /// Milliseconds since 1970.
  private(set) var timestamp: Int64?
  private(set) var timestampText: UnsafeBufferPointer<UInt8>?
  /// The fields of the `Exemplar` message, or nothing.
  let exemplar = ByteSink(capacity: 256)

  private let rules: LabelRules
  private let normalizesBounds: Bool
  private var spellings = BoundSpellings()

  private var isOpenMetrics = false
  private var sourceLabel: SeriesLabel?
  private let sourceLabelField = ByteSink(capacity: 256)
  /// The label that identifies a bucket or quantile in the output family.
  private var boundLabel: StaticString?
  /// The label whose number format the scraper would normalize in a direct scrape.
  private var normalizedLabel: StaticString?
  /// The flags of lines in which ``LabelRules`` may rename labels; nil for all lines.
  private var renamingFlags: SampleRecord.Flags?

  init(_ output: NegotiatedFormat) {
    rules = LabelRules(escaping: output.escaping)
    normalizesBounds = output.normalizesBounds
  }

  /// Prepares for the lines of `selection`, which go into a family of type `kind`.
  mutating func select(_ selection: SampleSelection, for kind: FamilyKind) {
    isOpenMetrics = selection.exposition.format == .openMetrics
    sourceLabel = selection.sourceLabel
    sourceLabelField.removeAll()
    if let sourceLabel { sourceLabelField.writeLabel(sourceLabel) }
    boundLabel = Self.name(kind.boundLabel)
    normalizedLabel = normalizesBounds ? Self.name(selection.part.normalizedLabel) : nil
    renamingFlags = rules.escaping == .allowUTF8 ? .reservedLabel : [.reservedLabel, .quotedNames]
    if let sourceLabel, sourceLabel.name == kind.boundLabel { renamingFlags = nil }
  }

  /// Converts ``FamilyKind/boundLabel`` to a form whose bytes can be compared directly.
  private static func name(_ boundLabel: String?) -> StaticString? {
    boundLabel.map { $0 == "le" ? "le" : "quantile" }
  }

  /// Converts the line that `record` locates in `bytes`.
  ///
  /// - Parameter takesBound: Whether a numeric `le` or `quantile` label becomes ``bound``.
  mutating func read(_ record: SampleRecord, in bytes: UnsafePointer<UInt8>, takesBound: Bool) {
    var reader = LineReader(record, in: bytes)
    let mayRename = renamingFlags.map { !record.flags.isDisjoint(with: $0) } ?? true
    labels.removeAll()
    bound = nil
    if mayRename {
      addRenamed(reader.labels(), takesBound)
    } else {
      labels.append(sourceLabelField)
      while let (name, value) = reader.nextLabel() {
        let normalizes = normalizedLabel?.bytes.equals(name.bytes) == true
        let isBound = takesBound && boundLabel?.bytes.equals(name.bytes) == true
        if isBound, takeBound(value.bytes, normalizes: normalizes) { continue }
        if normalizes, let number = FloatSyntax.value(of: value.bytes) {
          spellings.withText(of: number) { [labels] in labels.writeLabel(name.bytes, $0) }
        } else {
          labels.writeLabel(name, value)
        }
      }
    }
    (valueText, timestampText) = reader.numbers()
    timestamp = timestampText.flatMap { UnixTime.milliseconds($0, isOpenMetrics: isOpenMetrics) }
    exemplar.removeAll()
    if reader.beginExemplar() { readExemplar(&reader, mayRename) }
  }

  private mutating func addRenamed(_ original: [SeriesLabel], _ takesBound: Bool) {
    var original = original
    if let normalizedLabel { BoundLabel.normalize(normalizedLabel.description, in: &original) }
    for label in rules.labels(original, sourceLabel: sourceLabel) {
      label.withUTF8 { name, value in
        let isBound = takesBound && boundLabel?.bytes.equals(name) == true
        if isBound, takeBound(value, normalizes: false) { return }
        labels.writeLabel(name, value)
      }
    }
  }

  /// Sets ``bound`` and ``spelling``. Returns false if the text is not a number.
  private mutating func takeBound(_ text: UnsafeBufferPointer<UInt8>, normalizes: Bool) -> Bool {
    guard let number = FloatSyntax.value(of: text), !number.isNaN else { return false }
    // The normalized spelling of -0 has no sign.
    bound = number == 0 ? 0 : number
    spelling.removeAll()
    if !normalizes, !spellings.withText(of: number, text.equals) { spelling.append(text) }
    return true
  }

  private func readExemplar(_ reader: inout LineReader, _ mayRename: Bool) {
    if mayRename {
      for label in rules.labels(reader.labels(), sourceLabel: nil) { exemplar.writeLabel(label) }
    }
    while let (name, value) = reader.nextLabel() { exemplar.writeLabel(name, value) }
    let (value, timestamp) = reader.numbers()
    exemplar.writeField(2, FloatSyntax.value(of: value) ?? .nan)
    if let time = timestamp.flatMap(UnixTime.init) { exemplar.writeField(3, time) }
  }
}
