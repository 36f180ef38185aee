package import Core
package import ExpositionFormats

/// The parsed metrics of one scraped Prometheus exporter, as input to a ``MergePlan``.
package struct MergeInput: Sendable {
  package var exposition: Exposition
  /// The label added to each sample; `nil` for the merger's own metrics.
  package let label: SeriesLabel?
  /// Counts the exposition's bytes toward the memory limit that all scrapes share.
  let reservation: ByteBudget.Reservation?

  package init(
    _ exposition: Exposition, label: SeriesLabel?, reservation: ByteBudget.Reservation? = nil
  ) {
    self.exposition = exposition
    self.label = label
    self.reservation = reservation
  }
}

/// A metric family of the response: its metadata and the samples selected from each input.
package struct MergedFamily: Sendable {
  package var head: FamilyMetadata
  package var selections: [SampleSelection]
}
