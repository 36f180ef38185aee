import Core
package import Prometheus

/// Which families an answer has, in order, and whose samples are in them.
///
/// - A family has the first help text and unit, in the order of sources.
/// - Untyped samples join a counter or gauge of their name.
/// - What one source calls an info or a state set and another a gauge is a gauge.
/// - If types or sample names collide otherwise, all samples involved are kept as untyped.
package struct MergePlan: Sendable {
  package private(set) var families: [MergedFamily] = []
  /// For each input, the number of samples that lost their type to a conflict.
  package private(set) var conflicts: [Int]

  /// Of the bytes that the selections refer to: they are held as long as the plan.
  private let reservations: [ByteBudget.Reservation]

  package init(_ inputs: [MergeInput], for output: NegotiatedFormat) {
    conflicts = inputs.map { _ in 0 }
    reservations = inputs.compactMap(\.reservation)
    var groups = FamilyGroups(output)
    for (number, input) in inputs.enumerated() {
      for part in input.exposition.parts {
        groups.add(part, of: number, format: input.exposition.format)
      }
    }
    for member in groups.resolveConflicts() { conflicts[member.input] += count(inputs, member) }
    families = groups.ordered().map { group in
      MergedFamily(
        head: group.head,
        selections: group.members.map { member in
          SampleSelection(
            member.part, of: inputs[member.input].exposition, suffixes: member.suffixes,
            sourceLabel: inputs[member.input].label)
        })
    }
  }
}

private func count(_ inputs: [MergeInput], _ member: FamilyMember) -> Int {
  SampleSelection(
    member.part, of: inputs[member.input].exposition, suffixes: member.suffixes, sourceLabel: nil
  ).sampleCount
}
