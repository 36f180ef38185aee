import Core
package import ExpositionFormats

/// The metric families of the merged response, in order, and the samples that each takes from the
/// inputs. An input is the parsed metrics of one source (a scraped Prometheus exporter).
///
/// - A family uses the first help text and unit, in source order.
/// - Untyped samples join a counter or gauge of the same name.
/// - A family that is an info or state set in one source and a gauge in another becomes a gauge.
/// - In any other conflict of types or sample names, all samples involved are kept as untyped.
package struct MergePlan: Sendable {
  package private(set) var families: [MergedFamily] = []
  /// For each input, the number of samples that lost their type to a conflict.
  package private(set) var conflicts: [Int]

  /// Counts the inputs' bytes toward the memory limit of all scrapes while the plan lives.
  private let reservations: [ByteBudget.Reservation]

  package init(_ inputs: [MergeInput], for output: NegotiatedFormat) {
    conflicts = inputs.map { _ in 0 }
    reservations = inputs.compactMap(\.reservation)
    var groups = FamilyGroups(output)
    for (index, input) in inputs.enumerated() {
      for part in input.exposition.parts {
        groups.add(part, of: index, format: input.exposition.format)
      }
    }
    for member in groups.resolveConflicts() {
      conflicts[member.inputIndex] += count(inputs, member)
    }
    families = groups.ordered().map { group in
      MergedFamily(
        head: group.head,
        selections: group.members.map { member in
          SampleSelection(
            member.part, of: inputs[member.inputIndex].exposition, suffixes: member.suffixes,
            sourceLabel: inputs[member.inputIndex].label)
        })
    }
  }
}

private func count(_ inputs: [MergeInput], _ member: InputSamples) -> Int {
  SampleSelection(
    member.part, of: inputs[member.inputIndex].exposition, suffixes: member.suffixes,
    sourceLabel: nil
  ).sampleCount
}
