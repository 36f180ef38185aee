package import Core
package import Prometheus

/// The metrics of one source, on their way into an answer.
package struct MergeInput: Sendable {
  package var exposition: Exposition
  /// What each sample gets; nil for the merger's own.
  package let label: SeriesLabel?
  /// Of the exposition's bytes.
  let reservation: ByteBudget.Reservation?

  package init(_ exposition: Exposition, label: SeriesLabel?, reservation: ByteBudget.Reservation? = nil) {
    self.exposition = exposition
    self.label = label
    self.reservation = reservation
  }
}

/// A family of an answer: its head, and where its samples come from.
package struct MergedFamily: Sendable {
  package var head: FamilyHead
  package var selections: [SampleSelection]
}
