/// Validates and hashes the labels between the braces of a sample or an exemplar in a Prometheus
/// text response, without copying. The flag `irregular` marks a line that must be re-encoded on
/// output.
///
/// Without the forced inlining here and in ``TextParser``, merging text takes a tenth more
/// instructions.
struct LabelParser {
  typealias Flags = SampleRecord.Flags

  private let isOpenMetrics: Bool
  private let limits: ExpositionLimits
  /// The name of the label that will be added to identify the scrape target, or empty.
  private let reservedLabelName: [UInt8]
  /// A copy of the process-wide seeds, which is faster to reach.
  private let seeds = SeriesHash.seeds
  /// The hashes of the current sample's label names.
  private var labelNames: ContiguousArray<UInt64>
  /// A reused buffer for a label value with its escapes resolved.
  private var unescaped: [UInt8] = []

  init(format: ExpositionFormat, reservedLabel: String, limits: ExpositionLimits) {
    isOpenMetrics = format == .openMetrics
    self.limits = limits
    reservedLabelName = Array(reservedLabel.utf8)
    labelNames = ContiguousArray(repeating: 0, count: limits.labelsPerSample)
  }

  /// Reads labels up to and including the closing brace.
  ///
  /// Set `expectsComma` if an item inside the braces has already been read.
  @inline(__always)
  mutating func readLabels(
    _ scanner: inout TextScanner, _ labels: inout SampleLabels, _ flags: inout Flags,
    expectsComma: Bool
  ) throws(ExpositionError) {
    var expectsComma = expectsComma
    while true {
      if expectsComma {
        if scanner.current == UInt8(ascii: ",") {
          scanner.position &+= 1
          if scanner.current == UInt8(ascii: "}") { flags.insert(.irregular) }
        } else if scanner.current == UInt8(ascii: "}") {
          scanner.position &+= 1
          return
        } else {
          flags.insert(.irregular)
          if scanner.current.isBlank {
            scanner.skipBlanks()
            continue
          }
          // Prometheus does not require the comma in text 0.0.4.
          guard !isOpenMetrics, scanner.current.isNameByte else {
            throw scanner.error("expected ',' or '}' after a label")
          }
        }
      }
      if scanner.current.isBlank {
        flags.insert(.irregular)
        scanner.skipBlanks()
      }
      if scanner.current == UInt8(ascii: "}") {
        scanner.position &+= 1
        return
      }
      try readLabel(&scanner, &labels, &flags)
      expectsComma = true
    }
  }

  @inline(__always)
  mutating func readLabel(
    _ scanner: inout TextScanner, _ labels: inout SampleLabels, _ flags: inout Flags
  ) throws(ExpositionError) {
    let start = scanner.position
    let nameHash: UInt64
    if scanner.bytes[start] == UInt8(ascii: "\"") {
      flags.insert(.quotedNames)
      let name = try scanner.readQuotedName()
      if name.utf8.elementsEqual(reservedLabelName) { flags.insert(.reservedLabel) }
      guard name != "__name__" else { throw scanner.error("a label must not be named __name__") }
      nameHash = SeriesHash.name(name, seed: seeds.name)
    } else {
      while scanner.current.isNameByte, scanner.current != UInt8(ascii: ":") {
        scanner.position &+= 1
      }
      let count = scanner.position &- start
      guard count > 0, !scanner.bytes[start].isDigit else {
        throw scanner.error("expected the name of a label")
      }
      guard count <= limits.nameBytes else { throw scanner.error("a name is too long") }
      if count == reservedLabelName.count { flagIfReserved(scanner.bytes + start, &flags) }
      if scanner.bytes[start] == UInt8(ascii: "_"), count == 8,
        scanner.text(start..<scanner.position) == "__name__"
      {
        throw scanner.error("a label must not be named __name__")
      }
      nameHash = SeriesHash.name(scanner.bytes + start, count: count, seed: seeds.name)
    }
    try recordName(&scanner, nameHash, &labels)
    if scanner.current != UInt8(ascii: "=")
      || scanner.bytes[scanner.position &+ 1] != UInt8(ascii: "\"")
    {
      flags.insert(.irregular)
      scanner.skipBlanks()
      guard scanner.current == UInt8(ascii: "=") else {
        throw scanner.error("expected '=' after a label")
      }
      scanner.position &+= 1
      scanner.skipBlanks()
      guard scanner.current == UInt8(ascii: "\"") else {
        throw scanner.error("expected the value of a label, in quotes")
      }
      scanner.position &-= 1
    }
    scanner.position &+= 2
    let valueStart = scanner.position
    let valueHash = try readValue(&scanner, &flags)
    // A label with an empty value counts as absent.
    if scanner.position &- valueStart > 1 {
      labels.hash = labels.hash &+ SeriesHash.fold(nameHash, valueHash)
    }
  }

  /// Reads a label value, including its closing quote, and returns the hash of the unescaped value.
  @inline(__always)
  private mutating func readValue(_ scanner: inout TextScanner, _ flags: inout Flags)
    throws(ExpositionError) -> UInt64
  {
    let start = scanner.position
    var hash = seeds.value
    var high: UInt64 = 0
    while true {
      let word = ByteWords.load(scanner.bytes + scanner.position)
      high |= word
      let found =
        ByteWords.matches(word, UInt8(ascii: "\"")) | ByteWords.matches(word, UInt8(ascii: "\\"))
        | ByteWords.matches(word, UInt8(ascii: "\n"))
      guard found != 0 else {
        hash = SeriesHash.fold(hash, word)
        scanner.position &+= 8
        continue
      }
      let more = found.trailingZeroBitCount / 8
      scanner.position &+= more
      hash = SeriesHash.end(hash, word, of: scanner.position &- start, tailLength: more)
      break
    }
    if scanner.current != UInt8(ascii: "\"") {
      try readEscapedValue(&scanner, &flags)
      high = .max
      hash = unescapedHash(
        UnsafeBufferPointer(start: scanner.bytes + start, count: scanner.position - start))
    }
    if high & 0x8080_8080_8080_8080 != 0,
      !UnsafeBufferPointer(start: scanner.bytes + start, count: scanner.position &- start).isUTF8
    {
      throw scanner.error("the value of a label is not UTF-8")
    }
    scanner.position &+= 1
    return hash
  }

  /// The slow path: reads from a backslash or newline up to the closing quote.
  private mutating func readEscapedValue(_ scanner: inout TextScanner, _ flags: inout Flags)
    throws(ExpositionError)
  {
    let start = scanner.position
    while scanner.current != UInt8(ascii: "\"") {
      switch scanner.current {
      case UInt8(ascii: "\n"):
        // Prometheus accepts an unescaped newline in text 0.0.4.
        guard !isOpenMetrics, scanner.position < scanner.end else {
          scanner.position = start
          throw scanner.error("the value of a label does not end on its line")
        }
        flags.insert(.irregular)
        scanner.position += 1
      case UInt8(ascii: "\\"):
        switch scanner.bytes[scanner.position + 1] {
        case UInt8(ascii: "\\"), UInt8(ascii: "\""), UInt8(ascii: "n"): scanner.position += 2
        case UInt8(ascii: "\n"): scanner.position += 1
        default:
          // Prometheus treats the backslash as literal.
          flags.insert(.irregular)
          scanner.position += 1
        }
      default: scanner.position += 1
      }
    }
  }

  private mutating func unescapedHash(_ value: UnsafeBufferPointer<UInt8>) -> UInt64 {
    unescaped.removeAll(keepingCapacity: true)
    TextEscapes.unescape(value) { unescaped.append($0) }
    let count = unescaped.count
    unescaped.append(contentsOf: repeatElement(0, count: ByteWords.padding))
    return unescaped.withUnsafeBufferPointer { buffer in
      buffer.baseAddress.map { SeriesHash.name($0, count: count, seed: seeds.value) } ?? 0
    }
  }

  private func flagIfReserved(_ name: UnsafePointer<UInt8>, _ flags: inout Flags) {
    for index in reservedLabelName.indices where name[index] != reservedLabelName[index] { return }
    if !reservedLabelName.isEmpty { flags.insert(.reservedLabel) }
  }

  /// Rejects a repeated label name, which would make Prometheus reject the whole response.
  @inline(__always)
  private mutating func recordName(
    _ scanner: inout TextScanner, _ name: UInt64, _ labels: inout SampleLabels
  ) throws(ExpositionError) {
    let bit = 1 &<< (name & 63)
    if labels.seen & bit != 0, labelNames[..<labels.count].contains(name) {
      throw scanner.error("a label name is repeated")
    }
    labels.seen |= bit
    guard labels.count < labelNames.count else {
      throw scanner.error("more than \(limits.labelsPerSample) labels")
    }
    labelNames[labels.count] = name
    labels.count &+= 1
  }
}

/// The running count and hash of one sample's labels.
struct SampleLabels {
  var count = 0
  /// The hash does not depend on label order.
  var hash: UInt64 = 0
  /// A 64-bit Bloom filter of the names so far.
  var seen: UInt64 = 0
}
