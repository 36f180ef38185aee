/// Parses a scrape response in the Prometheus text format 0.0.4 or OpenMetrics 1.0, in one pass.
///
/// The result has a record (location and hash) for each sample line, and a part for each run of
/// consecutive samples of one metric family.
///
/// It accepts what Prometheus accepts, within ``ExpositionLimits``, and is more lenient about
/// whitespace, line endings and line order. Such lines are flagged `irregular` and re-encoded on
/// output. It rejects input that would make Prometheus reject a whole response merged from several
/// targets.
struct TextParser {
  struct Result {
    var parts: [ExpositionPart] = []
    var records: [SampleRecord] = []
  }

  private typealias Flags = SampleRecord.Flags

  private let format: ExpositionFormat
  private let limits: ExpositionLimits
  private let seeds = SeriesHash.seeds
  private var isOpenMetrics: Bool { format == .openMetrics }

  private var scanner: TextScanner
  private var labelParser: LabelParser
  private var result = Result()
  private var declarations: TextDeclarations
  /// The family of the most recent declaration or sample.
  private var family: TextFamily?
  /// Whether the next sample starts a new part even if its name equals the previous one.
  private var beginsPart = true
  /// Whether `# EOF` has been read.
  private var sawEOF = false
  /// The kind in the last `# TYPE` line.
  private var lastType = FamilyKind.unknown
  /// The name of the previous sample, which the next one usually repeats.
  private var lastName = (start: 0, count: 0, hash: UInt64(0), suffix: SampleSuffix.none)

  /// Creates a parser for the first `count` bytes of a buffer that is padded for ``TextScanner``.
  init(
    _ buffer: UnsafeBufferPointer<UInt8>, count: Int, format: ExpositionFormat,
    reservedLabel: String, limits: ExpositionLimits
  ) {
    self.format = format
    self.limits = limits
    scanner = TextScanner(buffer, count: count, format: format, limits: limits)
    labelParser = LabelParser(format: format, reservedLabel: reservedLabel, limits: limits)
    declarations = TextDeclarations(format: format)
    // An estimate: most lines are longer than 96 bytes.
    result.records.reserveCapacity(min(count / 96, limits.samples))
  }

  mutating func parse() throws(ExpositionError) -> Result {
    var nextCheck = 0
    while scanner.position < scanner.end {
      if scanner.position >= nextCheck {
        try limits.checkDeadline()
        nextCheck = scanner.position + 256 << 10
      }
      scanner.skipBlanks()
      switch scanner.current {
      case UInt8(ascii: "\n"):
        if isOpenMetrics, scanner.position < scanner.end {
          throw scanner.error("empty lines are not allowed in OpenMetrics")
        }
        scanner.position += 1
      case UInt8(ascii: "\r")
      where !isOpenMetrics && scanner.bytes[scanner.position + 1] == UInt8(ascii: "\n"):
        scanner.position += 2
      case _ where sawEOF: throw scanner.error("unexpected text after '# EOF'")
      case UInt8(ascii: "#"): try readComment()
      default: try readSample()
      }
    }
    if isOpenMetrics, !sawEOF {
      scanner.position = scanner.end
      throw scanner.error("'# EOF' is missing: the response is incomplete")
    }
    finish()
    return result
  }

  /// Copies help text and unit to each part. Their declarations may follow the samples.
  private mutating func finish() {
    for index in result.parts.indices {
      let declared = result.parts[index].declared
      guard let declaration = declarations[declared] else { continue }
      result.parts[index].help = declaration.help ?? ""
      result.parts[index].unit = declaration.unit ?? ""
    }
  }

  /// Reads a line that starts with `#`, including its newline.
  private mutating func readComment() throws(ExpositionError) {
    let newline = ByteWords.firstIndex(
      of: UInt8(ascii: "\n"), in: scanner.bytes, from: scanner.position, end: scanner.end)
    var lineEnd = newline
    if !isOpenMetrics, lineEnd > scanner.position, scanner.bytes[lineEnd - 1] == UInt8(ascii: "\r")
    {
      lineEnd -= 1
    }
    scanner.position += 1
    // Prometheus treats `#TYPE` without a space as a plain comment.
    let isKeyword = scanner.current.isBlank
    scanner.skipBlanks()
    switch isKeyword ? scanner.readWord(until: lineEnd) : "" {
    case "HELP":
      // A help text with an unusable name is only a comment.
      guard let name = try? scanner.readDeclaredName(until: lineEnd) else { break }
      declarations.set(help: try scanner.readHelp(until: lineEnd), of: name)
      try selectFamily(name)
    case "TYPE" where scanner.position < lineEnd:
      let name = try scanner.readDeclaredName(until: lineEnd)
      guard let kind = FamilyKind(scanner.readWord(until: lineEnd), in: format) else {
        throw scanner.error("unknown metric type")
      }
      try scanner.expectEnd(lineEnd)
      declarations.set(kind: kind, of: name)
      lastType = kind
      try selectFamily(name)
    case "UNIT" where isOpenMetrics:
      let name = try scanner.readDeclaredName(until: lineEnd)
      let unit = scanner.readWord(until: lineEnd)
      try scanner.expectEnd(lineEnd)
      guard unit.isEmpty || ends(name, with: unit) else {
        throw scanner.error("the name of a metric does not end with its unit")
      }
      declarations.set(unit: unit, of: name)
      try selectFamily(name)
    case "EOF" where isOpenMetrics:
      try scanner.expectEnd(lineEnd)
      sawEOF = true
    default:
      if isOpenMetrics { throw scanner.error("a comment must be HELP, TYPE, UNIT or EOF") }
    }
    scanner.position = newline + 1
  }

  /// Makes the named family the current one.
  private mutating func selectFamily(_ name: String) throws(ExpositionError) {
    guard declarations.count <= limits.families else {
      throw scanner.error("more than \(limits.families) families")
    }
    family = declarations.family(declared: name)
    beginsPart = true
  }

  private func ends(_ name: String, with unit: String) -> Bool {
    name.utf8.suffix(unit.utf8.count + 1).elementsEqual(("_" + unit).utf8)
  }

  /// Reads a sample line, including its newline.
  @inline(__always)
  private mutating func readSample() throws(ExpositionError) {
    let start = scanner.position
    guard result.records.count < limits.samples else {
      throw scanner.error("more than \(limits.samples) samples")
    }
    var flags: Flags = []
    var labels = SampleLabels()
    var labelsOffset = 0
    if scanner.current == UInt8(ascii: "{") {
      scanner.position &+= 1
      labelsOffset = 1
      flags.insert(.quotedNames)
      try readNameInBraces(&labels, &flags)
    } else {
      try readPlainName()
      labelsOffset = scanner.position &- start
      if scanner.current != UInt8(ascii: "{") {
        guard scanner.current.isBlank else {
          throw scanner.error("expected a value after the name")
        }
        scanner.skipBlanks()
        if scanner.current == UInt8(ascii: "{") { flags.insert(.irregular) }
      }
      if scanner.current == UInt8(ascii: "{") {
        scanner.position &+= 1
        labelsOffset = scanner.position &- start
        try labelParser.readLabels(&scanner, &labels, &flags, expectsComma: false)
        if labels.count == 0 { flags.insert(.irregular) }
      } else {
        flags.insert(.noBraces)
        if scanner.position &- start != labelsOffset &+ 1
          || scanner.bytes[scanner.position &- 1] != UInt8(ascii: " ")
        {
          flags.insert(.irregular)
        }
      }
    }
    if !flags.contains(.noBraces) {
      if scanner.current != UInt8(ascii: " ") { flags.insert(.irregular) }
      let blanks = scanner.position
      scanner.skipBlanks()
      if scanner.position != blanks &+ 1 { flags.insert(.irregular) }
    }
    try scanner.readNumber("the value")
    var seriesHash = labels.hash
    let lineEnd = try readRestOfLine(&flags, &seriesHash)
    result.records.append(
      SampleRecord(
        start: UInt32(truncatingIfNeeded: start), end: UInt32(truncatingIfNeeded: lineEnd),
        labels: UInt16(truncatingIfNeeded: labelsOffset), suffix: lastName.suffix, flags: flags,
        hash: SeriesHash.series(name: lastName.hash, labels: seriesHash)))
    result.parts[result.parts.count &- 1].records =
      result.parts[result.parts.count &- 1].records.lowerBound..<result.records.count
  }

  /// Reads an unquoted metric name, with a fast path for a repeat of the previous name.
  @inline(__always)
  private mutating func readPlainName() throws(ExpositionError) {
    let start = scanner.position
    let count = lastName.count
    if count > 0, start &+ count < scanner.end,
      ByteWords.equal(scanner.bytes + start, scanner.bytes + lastName.start, count: count),
      !scanner.bytes[start &+ count].isNameByte
    {
      scanner.position = start &+ count
      if !beginsPart { return }
    } else {
      while scanner.current.isNameByte { scanner.position &+= 1 }
    }
    let name = start..<scanner.position
    guard !name.isEmpty, !scanner.bytes[start].isDigit else {
      throw scanner.error("expected the name of a metric")
    }
    guard name.count <= limits.nameBytes else { throw scanner.error("a name is too long") }
    let hash = SeriesHash.name(scanner.bytes + start, count: name.count, seed: seeds.name)
    try assignToFamily(scanner.text(name), hash: hash)
    lastName.start = start
    lastName.count = name.count
  }

  /// Reads the labels of a sample whose quoted metric name is inside the braces.
  private mutating func readNameInBraces(
    _ labels: inout SampleLabels, _ flags: inout Flags
  ) throws(ExpositionError) {
    var name = ""
    while true {
      scanner.skipBlanks()
      let start = scanner.position
      if scanner.current == UInt8(ascii: "\"") {
        name = try scanner.readQuotedName()
        scanner.skipBlanks()
        if scanner.current != UInt8(ascii: "=") { break }
        scanner.position = start
      } else if !scanner.current.isNameByte {
        throw scanner.error("expected the name of a metric, in quotes")
      }
      try labelParser.readLabel(&scanner, &labels, &flags)
      scanner.skipBlanks()
      if scanner.current == UInt8(ascii: ",") { scanner.position += 1 }
    }
    guard scanner.current == UInt8(ascii: ",") || scanner.current == UInt8(ascii: "}") else {
      throw scanner.error("expected ',' or '}' after the name of a metric")
    }
    try assignToFamily(name, hash: SeriesHash.name(name, seed: seeds.name))
    lastName.count = 0
    try labelParser.readLabels(&scanner, &labels, &flags, expectsComma: true)
  }

  /// Assigns the current sample to a family, and starts a new part if the family changes.
  private mutating func assignToFamily(_ name: String, hash: UInt64) throws(ExpositionError) {
    lastName.hash = hash
    if !beginsPart, let suffix = family?.suffix(of: name) {
      // The sample continues the last part.
      lastName.suffix = suffix
      result.parts[result.parts.count - 1].suffixes.insert(SampleSuffixes(suffix))
      return
    }
    let (family, suffix) =
      if let family, let suffix = family.suffix(of: name) { (family, suffix) } else {
        declarations.family(of: name)
      }
    if let last = result.parts.last, last.kind == family.kind,
      last.normalizedLabel == lastType.normalizedLabel,
      ByteExactString(last.declared) == ByteExactString(family.declared)
    {
      // The declaration was repeated, so the last part continues.
    } else {
      guard result.parts.count < limits.families else {
        throw scanner.error("more than \(limits.families) families")
      }
      let next = result.records.count
      result.parts.append(
        ExpositionPart(
          name: family.name, base: family.base, declared: family.declared, kind: family.kind,
          normalizedLabel: lastType.normalizedLabel, records: next..<next))
    }
    self.family = family
    beginsPart = false
    lastName.suffix = suffix
    result.parts[result.parts.count - 1].suffixes.insert(SampleSuffixes(suffix))
  }

  /// Reads the rest of the line after the value, including the newline.
  ///
  /// - Returns: The end of the line, without trailing whitespace.
  private mutating func readRestOfLine(
    _ flags: inout Flags, _ hash: inout UInt64
  ) throws(ExpositionError) -> Int {
    var lineEnd = scanner.position
    if scanner.current != UInt8(ascii: "\n") {
      lineEnd = try readTimestampAndExemplar(&flags, &hash)
    }
    scanner.position &+= 1
    return lineEnd
  }

  private mutating func readTimestampAndExemplar(
    _ flags: inout Flags, _ hash: inout UInt64
  ) throws(ExpositionError) -> Int {
    var lineEnd = scanner.position
    var hasTimestamp = false
    while true {
      let blanks = scanner.position
      scanner.skipBlanks()
      let byte = scanner.current
      if byte == UInt8(ascii: "\n") { return lineEnd }
      if byte == UInt8(ascii: "\r"), !isOpenMetrics,
        scanner.bytes[scanner.position + 1] == UInt8(ascii: "\n")
      {
        scanner.position += 1
        return lineEnd
      }
      guard scanner.position > blanks else { throw scanner.error("unexpected text after a number") }
      if scanner.position != blanks + 1 || scanner.bytes[blanks] == UInt8(ascii: "\t") {
        flags.insert(.irregular)
      }
      if byte == UInt8(ascii: "#"), isOpenMetrics, !flags.contains(.exemplar) {
        flags.insert(.exemplar)
        try readExemplar(&flags)
      } else if !hasTimestamp, !flags.contains(.exemplar) {
        hasTimestamp = true
        flags.insert(.timestamp)
        try scanner.readTimestamp()
        // Prometheus rejects a signed timestamp, so the line must be re-encoded.
        if !isOpenMetrics, !byte.isDigit { flags.insert(.irregular) }
        // A series may have several samples with different timestamps.
        let text = blanks + 1..<scanner.position
        hash =
          hash
          &+ SeriesHash.name(scanner.bytes + text.lowerBound, count: text.count, seed: seeds.name)
      } else {
        throw scanner.error("unexpected text after the value and timestamp")
      }
      lineEnd = scanner.position
    }
  }

  /// Reads `# {labels} value [timestamp]`.
  private mutating func readExemplar(_ flags: inout Flags) throws(ExpositionError) {
    scanner.position += 1
    if scanner.current != UInt8(ascii: " ") { flags.insert(.irregular) }
    scanner.skipBlanks()
    guard scanner.current == UInt8(ascii: "{") else {
      throw scanner.error("expected the labels of an exemplar")
    }
    scanner.position += 1
    var labels = SampleLabels()
    var exemplarFlags: Flags = []
    try labelParser.readLabels(&scanner, &labels, &exemplarFlags, expectsComma: false)
    exemplarFlags.remove(.reservedLabel)
    flags.formUnion(exemplarFlags)
    scanner.skipBlanks()
    try scanner.readNumber("the value of an exemplar")
    let end = scanner.position
    scanner.skipBlanks()
    guard scanner.current != UInt8(ascii: "\n") else {
      scanner.position = end
      return
    }
    guard scanner.position > end else { throw scanner.error("unexpected text after a number") }
    try scanner.readTimestamp()
  }
}
