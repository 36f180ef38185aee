import ExpositionFormats

/// Samples from one scraped Prometheus exporter that belong to one metric family of the merged
/// response.
struct InputSamples {
  /// A run of consecutive samples of one family in the exporter's response.
  let part: ExpositionPart
  let inputIndex: Int
  /// Selects samples of `part` by the suffix of their name, such as `_sum`.
  var suffixes: SampleSuffixes
  /// The type that the samples have in the response format.
  var kind: FamilyKind

  /// The samples with one suffix, as plain values of type `kind`.
  func only(_ suffix: SampleSuffix, as kind: FamilyKind) -> InputSamples {
    InputSamples(part: part, inputIndex: inputIndex, suffixes: SampleSuffixes(suffix), kind: kind)
  }
}

/// A metric family of the response, while the exporters' samples are being added to it.
struct FamilyGroup {
  /// The family's name, type, help and unit. The name is already escaped.
  private(set) var head: FamilyMetadata
  private(set) var members: [InputSamples] = []
  /// Whether no single type describes all members.
  private(set) var hasConflict = false
  /// The name of the family and the names of its samples.
  private(set) var names: Set<ByteExactString>

  init(name: String, kind: FamilyKind) {
    head = FamilyMetadata(name: name, kind: kind)
    names = [ByteExactString(name)]
  }

  /// Adds samples. The first help text and the first unit are used.
  mutating func add(_ member: InputSamples, for output: NegotiatedFormat) {
    if let kind = Self.commonKind(head.kind, member.kind) {
      head.kind = kind
    } else {
      hasConflict = true
    }
    if Self.wouldChangeBounds(of: member, for: output) { hasConflict = true }
    if head.help.isEmpty { head.help = member.part.help }
    if head.unit.isEmpty { head.unit = member.part.unit }
    let suffixed = member.suffixes.subtracting([.none, .total, .info])
    if !suffixed.isEmpty {
      for suffix in suffixed.members {
        names.insert(ByteExactString(output.name(of: member.part, suffix)))
      }
    }
    members.append(member)
  }

  /// The sample names that a text parser attributes to this family.
  var reservedNames: Set<ByteExactString> {
    guard !head.kind.isSimple else { return names }
    let suffixes = head.kind.suffixes.subtracting(.created).members
    return names.union(suffixes.map { ByteExactString(head.name + $0.text) })
  }

  private static func commonKind(_ one: FamilyKind, _ other: FamilyKind) -> FamilyKind? {
    if one == other { return one }
    guard one.isSimple, other.isSimple else { return nil }
    if one == .unknown { return other }
    if other == .unknown { return one }
    // One library calls a metric info in OpenMetrics and gauge in the formats without that type.
    return one.isGaugeLike && other.isGaugeLike ? FamilyKind.gauge : nil
  }

  /// Whether merging would make the scraper normalize `le` or `quantile` values that it stores
  /// verbatim from the source. That happens if the source separates the samples from their `# TYPE`
  /// line.
  private static func wouldChangeBounds(
    of member: InputSamples, for output: NegotiatedFormat
  ) -> Bool {
    guard output.normalizesBounds, output.format != .protobuf,
      let label = member.kind.normalizedLabel
    else { return false }
    return member.part.normalizedLabel != label
      && !member.suffixes.isDisjoint(with: [.none, .bucket])
  }
}
