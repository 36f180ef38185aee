/// The scraped samples to write into one output metric family, selected by name suffix.
package struct SampleSelection: Sendable {
  /// The parsed scrape response.
  package let exposition: Exposition
  /// A run of consecutive samples of one family. Its `records` are their indices in the response.
  package let part: ExpositionPart
  package let suffixes: SampleSuffixes

  /// The label to add to each sample, which identifies the scrape target.
  package let sourceLabel: SeriesLabel?

  package init(
    _ part: ExpositionPart, of exposition: Exposition, suffixes: SampleSuffixes = .all,
    sourceLabel: SeriesLabel?
  ) {
    self.part = part
    self.exposition = exposition
    self.suffixes = suffixes
    self.sourceLabel = sourceLabel
  }

  /// The number of samples that ``suffixes`` keep, duplicates not counted.
  package var sampleCount: Int {
    part.records.reduce(0) { sum, index in
      let record = exposition.records[index]
      if record.flags.contains(.duplicate) { return sum }
      guard exposition.format == .protobuf else {
        return sum + (suffixes.contains(record.suffix) ? 1 : 0)
      }
      var sum = sum
      exposition.point(record)?.forEachLine(of: part) {
        if suffixes.contains($0.suffix) { sum += 1 }
      }
      return sum
    }
  }
}
