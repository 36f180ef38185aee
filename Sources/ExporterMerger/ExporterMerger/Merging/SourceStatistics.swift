import ExpositionFormats
package import Prometheus
import Synchronization

/// The `exporter_merger_source_*` metrics, which describe the scrapes of each source (a Prometheus
/// exporter whose metrics are merged).
package final class SourceStatistics: Sendable {
  private struct Totals {
    var errors: [ScrapeFailure.Reason: Int] = [:]
    var duplicates = 0
    var conflicts = 0
  }

  private let labelName: String
  private let totals: Mutex<[String: Totals]>

  /// Creates empty statistics. `labelName` names the label that identifies the source.
  package init(_ sources: [Source], labelName: String) {
    self.labelName = labelName
    totals = Mutex(
      Dictionary(uniqueKeysWithValues: sources.map { ($0.label, Totals()) }))
  }

  /// Counts a scrape's error or duplicate samples.
  package func record(_ scrape: Scrape) {
    totals.withLock { totals in
      switch scrape.result {
      case .success(let exposition):
        totals[scrape.source.label]?.duplicates += exposition.duplicates
      case .failure(let failure):
        totals[scrape.source.label]?.errors[failure.reason, default: 0] += 1
      }
    }
  }

  /// Counts the conflicts and duplicates found while merging.
  package func record(conflicts: Int, duplicates: Int, of source: Source) {
    totals.withLock { totals in
      totals[source.label]?.conflicts += conflicts
      totals[source.label]?.duplicates += duplicates
    }
  }

  /// Returns the metrics for the response that contains `scrapes`.
  package func families(_ scrapes: [Scrape]) -> [MetricFamily] {
    let totals = totals.withLock { $0 }
    var up = FamilyBuilder(
      "up", .gauge, "1 if the source's metrics are in this response.", labelName)
    var duration = FamilyBuilder(
      "scrape_duration_seconds", .gauge, "Time taken to read the source.", labelName)
    var samples = FamilyBuilder(
      "scrape_samples", .gauge, "Samples from the source, excluding duplicates.", labelName)
    var errors = FamilyBuilder(
      "scrape_errors_total", .counter, "Failed scrapes of the source, by reason.", labelName)
    var duplicates = FamilyBuilder(
      "duplicate_samples_total", .counter, "Samples that duplicated an existing series.", labelName)
    var conflicts = FamilyBuilder(
      "conflicting_samples_total", .counter,
      "Samples that were served untyped because their type or name conflicts with another family.",
      labelName)
    for scrape in scrapes {
      let label = scrape.source.label
      let exposition = try? scrape.result.get()
      up.add(label, exposition == nil ? 0 : 1)
      duration.add(label, scrape.duration)
      samples.add(label, Double(exposition?.sampleCount ?? 0))
      let total = totals[label] ?? Totals()
      for reason in ScrapeFailure.Reason.allCases {
        errors.add(label, Double(total.errors[reason] ?? 0), ("reason", reason.rawValue))
      }
      duplicates.add(label, Double(total.duplicates))
      conflicts.add(label, Double(total.conflicts))
    }
    return [up, duration, samples, errors, duplicates, conflicts].map(\.family)
  }
}

private struct FamilyBuilder {
  var family: MetricFamily
  private let name: MetricName
  private let labelName: String

  init(_ name: String, _ kind: MetricFamily.Kind, _ help: String, _ labelName: String) {
    self.name = MetricName(sanitizing: "exporter_merger_source_" + name)
    self.labelName = labelName
    family = MetricFamily(self.name, kind, help: help)
  }

  mutating func add(_ source: String, _ value: Double, _ extraLabel: (String, String)? = nil) {
    var labels = [MetricLabel(sanitizing: labelName, source)]
    if let (name, value) = extraLabel { labels.append(MetricLabel(sanitizing: name, value)) }
    family.samples.append(Sample(name, labels: labels, value: value))
  }
}
