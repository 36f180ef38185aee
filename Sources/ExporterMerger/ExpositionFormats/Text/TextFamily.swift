/// The names of a metric family, derived from its `# TYPE` line or its first sample.
struct TextFamily {
  /// The name in the `# TYPE` line.
  let declared: String
  let kind: FamilyKind
  /// The common prefix of the sample names.
  let base: String
  /// The suffixes that may follow `base`.
  let suffixes: SampleSuffixes
  /// The family name in text 0.0.4.
  let name: String

  init(_ declared: String, _ kind: FamilyKind, in format: ExpositionFormat) {
    self.declared = declared
    self.kind = kind
    let isOpenMetrics = format == .openMetrics
    switch kind {
    case .counter where isOpenMetrics:
      (base, name, suffixes) = (declared, declared + "_total", [.total, .created])
    case .counter:
      let stem = kind.stem(of: declared)
      (base, name, suffixes) = (stem ?? declared, declared, stem == nil ? [.none] : [.total])
    case .info: (base, name, suffixes) = (declared, declared + "_info", [.info])
    case .unknown, .gauge, .stateSet: (base, name, suffixes) = (declared, declared, [.none])
    case .gaugeHistogram where format == .protobuf:
      // Prometheus does not use `_gsum` and `_gcount` for what it reads from protobuf.
      (base, name, suffixes) = (declared, declared, [.bucket, .sum, .count])
    case .summary, .histogram, .gaugeHistogram:
      (base, name) = (declared, declared)
      suffixes = isOpenMetrics ? kind.suffixes : kind.suffixes.subtracting(.created)
    }
  }

  /// Returns the suffix of a sample name, or nil if the sample belongs to another family.
  func suffix(of sample: String) -> SampleSuffix? {
    guard sample.hasBytePrefix(base) else { return nil }
    let rest = sample.utf8.dropFirst(base.utf8.count)
    return suffixes.members.first { rest.elementsEqual($0.text.utf8) }
  }
}

/// The `# HELP`, `# TYPE` and `# UNIT` declarations read so far, by family name.
struct TextDeclarations {
  struct Declaration {
    var kind: FamilyKind?
    var help: String?
    var unit: String?
  }

  let format: ExpositionFormat
  private var byName: [ByteExactString: Declaration] = [:]

  init(format: ExpositionFormat) { self.format = format }

  var count: Int { byName.count }

  subscript(_ name: String) -> Declaration? { byName[ByteExactString(name)] }

  /// Sets the help text. For help and unit the first declaration wins; for the type, the last.
  mutating func set(help: String, of name: String) {
    byName[ByteExactString(name), default: Declaration()].help = self[name]?.help ?? help
  }

  mutating func set(unit: String, of name: String) {
    byName[ByteExactString(name), default: Declaration()].unit = self[name]?.unit ?? unit
  }

  mutating func set(kind: FamilyKind, of name: String) {
    byName[ByteExactString(name), default: Declaration()].kind = kind
  }

  func family(declared name: String) -> TextFamily {
    TextFamily(name, self[name]?.kind ?? .unknown, in: format)
  }

  /// Returns the family and suffix of a sample name.
  func family(of sample: String) -> (TextFamily, SampleSuffix) {
    for suffix in SampleSuffix.allCases {
      let text = suffix.text
      let length = sample.utf8.count - text.utf8.count
      guard length > 0, sample.utf8.dropFirst(length).elementsEqual(text.utf8) else { continue }
      let declared = String(decoding: sample.utf8.prefix(length), as: UTF8.self)
      guard self[declared]?.kind != nil else { continue }
      let family = family(declared: declared)
      if let suffix = family.suffix(of: sample) { return (family, suffix) }
    }
    return (TextFamily(sample, .unknown, in: format), .none)
  }
}
