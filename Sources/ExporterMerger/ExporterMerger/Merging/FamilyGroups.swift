import ExpositionFormats

/// Sorts the samples of several sources (scraped Prometheus exporters) into the metric families of
/// the merged response. No sample is dropped or renamed: where types or names collide, the samples
/// become untyped families under their own names.
///
/// A part is a run of consecutive samples of one family in a source's response, and a member is
/// what one part contributes to a merged family. A simple type is one with a single value per
/// series, unlike a histogram or summary.
struct FamilyGroups {
  private struct Key: Hashable {
    /// The escaped family name.
    let name: ByteExactString
    /// Separates protobuf families of one name; 0 in the text formats. See `variant(of:)`.
    var variant = 0
  }

  private let output: NegotiatedFormat
  private var groups: [Key: FamilyGroup] = [:]

  init(_ output: NegotiatedFormat) { self.output = output }

  /// Adds the samples of `part`, which the source at `inputIndex` sent in `format`.
  mutating func add(_ part: ExpositionPart, of inputIndex: Int, format: ExpositionFormat) {
    var member = InputSamples(
      part: part, inputIndex: inputIndex, suffixes: part.suffixes, kind: part.kind)
    if part.kind == .gaugeHistogram, format != output.format {
      // Text 0.0.4 has no such type, and Prometheus names the sum and count of the other two
      // formats differently.
      for suffix in part.suffixes.members { add(member, only: suffix, as: .gauge) }
      return
    }
    if output.format != .openMetrics {
      if part.kind.isGaugeLike { member.kind = .gauge }
      if part.suffixes.contains(SampleSuffixes.created) {
        add(member, only: .created, as: .gauge)
        member.suffixes.remove(.created)
      }
    }
    if !member.suffixes.isEmpty { add(member, name: output.escaping.escape(metric: part.name)) }
  }

  private mutating func add(
    _ member: InputSamples, only suffix: SampleSuffix, as kind: FamilyKind
  ) {
    add(member.only(suffix, as: kind), name: output.name(of: member.part, suffix))
  }

  private mutating func add(_ member: InputSamples, name: String) {
    let key = Key(name: ByteExactString(name), variant: variant(of: member))
    let output = output
    // Mutate in place, because a source may split one family into very many parts.
    groups[key, default: FamilyGroup(name: name, kind: member.kind)].add(member, for: output)
  }

  /// A native histogram has no untyped form, so in protobuf each composite type gets a message of
  /// its own. So do native and classic histograms: Prometheus 3.5 reads a classic histogram that
  /// follows a native one in the same message as native, and then rejects the whole response.
  private func variant(of member: InputSamples) -> Int {
    guard output.format == .protobuf, !member.kind.isSimple else { return 0 }
    var layout = member.part.isNative ? 1 : 0
    // Prometheus 2 accepts a mixed message, so it gets the one that it would get from the source.
    let isPrometheus2 = !output.normalizesBounds
    if member.part.isFromMixedFamily, isPrometheus2 { layout = 2 + member.inputIndex }
    return layout * FamilyKind.allCases.count + Int(member.kind.rawValue)
  }

  /// Replaces each family that cannot keep its type with untyped families, one per sample name.
  ///
  /// - Returns: The members that lost their type to a conflict. Counters and infos that only
  ///   OpenMetrics cannot name are not among them.
  mutating func resolveConflicts() -> [InputSamples] {
    var conflicting = Set(groups.filter { $0.value.hasConflict }.keys)
    var unnameable: Set<Key> = []
    if output.format != .protobuf {
      var useCounts: [ByteExactString: Int] = [:]
      for group in groups.values {
        for name in group.names { useCounts[name, default: 0] += 1 }
      }
      for (key, group) in groups where !group.head.kind.isSimple {
        if Self.isShared(group, useCounts) { conflicting.insert(key) }
      }
      if output.format == .openMetrics { unnameable = familiesWithoutFreeStem(useCounts) }
    }
    let conflictingMembers = conflicting.flatMap { groups[$0]?.members ?? [] }.filter {
      $0.kind != .unknown
    }
    var members: [InputSamples] = []
    for key in conflicting.union(unnameable) {
      members += groups.removeValue(forKey: key)?.members ?? []
    }
    members.sort {
      ($0.inputIndex, $0.part.records.lowerBound) < ($1.inputIndex, $1.part.records.lowerBound)
    }
    // A family that has one of these names is simple, or it would have been removed as well.
    for member in members {
      for suffix in member.suffixes.members { add(member, only: suffix, as: .unknown) }
    }
    return conflictingMembers
  }

  /// Whether another family uses a name that `group` reserves.
  ///
  /// - Parameter useCounts: How many families use each name.
  private static func isShared(_ group: FamilyGroup, _ useCounts: [ByteExactString: Int]) -> Bool {
    group.reservedNames.contains { name in
      let ownUses = group.names.contains(name) ? 1 : 0
      return useCounts[name, default: 0] > ownUses
    }
  }

  /// Finds the families that OpenMetrics cannot name. It names a counter or info by its stem: the
  /// name without `_total` or `_info`.
  ///
  /// - Returns: The families whose stem, or the name of whose `_created` samples, is taken. Of two
  ///   families with one stem, the one from the earlier source keeps it.
  private func familiesWithoutFreeStem(_ useCounts: [ByteExactString: Int]) -> Set<Key> {
    var candidates: [(inputIndex: Int, key: Key, stem: ByteExactString)] = []
    var unnameable: Set<Key> = []
    for (key, group) in groups {
      guard let text = group.head.kind.stem(of: group.head.name) else { continue }
      let stem = ByteExactString(text)
      if useCounts[stem] != nil || Self.isShared(group, useCounts) {
        unnameable.insert(key)
      } else {
        candidates.append((inputIndex: group.members.first?.inputIndex ?? 0, key: key, stem: stem))
      }
    }
    candidates.sort { ($0.inputIndex, $0.key.name) < ($1.inputIndex, $1.key.name) }
    var usedStems: Set<ByteExactString> = []
    for candidate in candidates where !usedStems.insert(candidate.stem).inserted {
      unnameable.insert(candidate.key)
    }
    return unnameable
  }

  /// The families, sorted by their names in the response.
  func ordered() -> [FamilyGroup] {
    var named: [(name: ByteExactString, variant: Int, group: FamilyGroup)] = []
    for (key, group) in groups {
      named.append((ByteExactString(group.head.name(in: output)), key.variant, group))
    }
    named.sort { ($0.name, $0.variant) < ($1.name, $1.variant) }
    return named.map { $0.group }
  }
}
