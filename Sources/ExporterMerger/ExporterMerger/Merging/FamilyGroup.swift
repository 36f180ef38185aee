import Prometheus

/// Samples of one input that belong to one family of the response.
struct FamilyMember {
  let part: ExpositionPart
  let input: Int
  var suffixes: SampleSuffixes
  /// The type that the samples have in the response format.
  var kind: FamilyKind

  /// The samples with one suffix, as plain values of type `kind`.
  func only(_ suffix: SampleSuffix, as kind: FamilyKind) -> FamilyMember {
    FamilyMember(part: part, input: input, suffixes: SampleSuffixes(suffix), kind: kind)
  }
}

/// A family while it is assembled.
struct FamilyGroup {
  /// Its name is already escaped.
  private(set) var head: FamilyMetadata
  private(set) var members: [FamilyMember] = []
  /// Whether no single type describes all members.
  private(set) var hasConflict = false
  /// The name of the family and the names of its samples.
  private(set) var names: Set<ByteExactString>

  init(name: String, kind: FamilyKind) {
    head = FamilyMetadata(name: name, kind: kind)
    names = [ByteExactString(name)]
  }

  /// Adds samples. The first help text and the first unit are used.
  mutating func add(_ member: FamilyMember, for output: NegotiatedFormat) {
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

  /// Whether the scraper would normalize bounds that it leaves alone in the source, where they are
  /// separated from their `# TYPE` line.
  private static func wouldChangeBounds(
    of member: FamilyMember, for output: NegotiatedFormat
  ) -> Bool {
    guard output.normalizesBounds, output.format != .protobuf,
      let label = member.kind.normalizedLabel
    else { return false }
    return member.part.normalizedLabel != label
      && !member.suffixes.isDisjoint(with: [.none, .bucket])
  }
}
