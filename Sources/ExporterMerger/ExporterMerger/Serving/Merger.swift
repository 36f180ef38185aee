package import Core
package import ExpositionFormats
package import Logging
import Prometheus
import ServiceKit

/// Scrapes several Prometheus exporters (the sources) and merges their metrics into one response.
package struct Merger: Sendable {
  private let scraper: Scraper
  private let statistics: SourceStatistics
  private let sourceLabel: String
  private let logger: Logger

  /// Creates a merger. `sourceLabel` names the label that identifies a sample's source. If it is
  /// empty, no label is added, and the first source wins a duplicate series.
  package init(
    _ sources: [Source], reader: any SourceReader, maximumBytes: Int, budget: ByteBudget,
    sourceLabel: String, logger: Logger
  ) {
    scraper = Scraper(
      sources, reader: reader, maximumBytes: maximumBytes, budget: budget,
      sourceLabel: sourceLabel)
    statistics = SourceStatistics(
      sources, labelName: sourceLabel.isEmpty ? MergerOptions.defaultSourceLabel : sourceLabel)
    self.sourceLabel = sourceLabel
    self.logger = logger
  }

  /// Scrapes all sources, each within `timeout`, and plans the response.
  ///
  /// - Throws: If the task is cancelled. The interrupted scrapes are not counted as failures.
  package func merge(
    for output: NegotiatedFormat, timeout: Duration
  ) async throws(CancellationError) -> MergePlan {
    let scrapes = await scraper.scrape(accept: output.sourceAccept, timeout: timeout)
    if Task.isCancelled { throw CancellationError() }
    scrapes.forEach(record)
    // The merger's own metrics come first, so that no source can override them.
    var inputs = ownMetrics(scrapes).map { [MergeInput($0, label: nil)] } ?? []
    let firstSource = inputs.count
    var sources: [Source] = []
    for scrape in scrapes {
      guard case .success(let exposition) = scrape.result else { continue }
      sources.append(scrape.source)
      let label = sourceLabel.isEmpty ? nil : SeriesLabel(sourceLabel, scrape.source.label)
      inputs.append(MergeInput(exposition, label: label, reservation: scrape.reservation))
    }
    let duplicates = markDuplicates(&inputs, from: firstSource)
    let plan = MergePlan(inputs, for: output)
    var hasNewCounts = false
    for (index, source) in sources.enumerated() {
      let conflicts = plan.conflicts[firstSource + index]
      if conflicts == 0, duplicates[index] == 0 { continue }
      statistics.record(conflicts: conflicts, duplicates: duplicates[index], of: source)
      hasNewCounts = true
    }
    guard hasNewCounts, firstSource > 0, let ownMetrics = ownMetrics(scrapes) else { return plan }
    inputs[0].exposition = ownMetrics
    return MergePlan(inputs, for: output)
  }

  private func record(_ scrape: Scrape) {
    statistics.record(scrape)
    guard case .failure(let failure) = scrape.result else { return }
    logger.warning(
      "Scrape failed, source omitted",
      metadata: [
        "source": "\(scrape.source.label)", "reason": "\(failure.reason.rawValue)",
        "detail": "\(failure.detail)",
      ])
  }

  /// Marks source series that duplicate the merger's own or, without a source label, an earlier
  /// source's.
  ///
  /// - Returns: The number of marked samples for each source.
  private func markDuplicates(_ inputs: inout [MergeInput], from first: Int) -> [Int] {
    var counts = inputs[first...].map { _ in 0 }
    if first > 0 {
      let ownMetrics = inputs[0].exposition
      for index in counts.indices {
        let label = inputs[first + index].label
        counts[index] = inputs[first + index].exposition.markDuplicates(
          of: ownMetrics, label: label)
      }
    }
    guard sourceLabel.isEmpty else { return counts }
    var expositions = inputs[first...].map(\.exposition)
    // This fails only on cancellation.
    guard let found = try? SeriesTable.markDuplicates(across: &expositions) else { return counts }
    for index in counts.indices {
      inputs[first + index].exposition = expositions[index]
      counts[index] += found[index]
    }
    return counts
  }

  /// Returns the merger's own metrics in the same form as a source's.
  ///
  /// Its process metrics have a prefix. Otherwise they would join the sources' families such as
  /// `process_open_fds` and distort sums over them.
  private func ownMetrics(_ scrapes: [Scrape]) -> Exposition? {
    let process = ProcessMetrics.families(prefix: "exporter_merger_")
    let bytes = ExpositionEncoder.encode(
      statistics.families(scrapes) + process + [BuildInfo.family(component: "exporter-merger")])
    do throws(ExpositionError) {
      return try Exposition(parsing: bytes, format: .text)
    } catch {
      if error != .deadlineExceeded {
        logger.error("Cannot encode the merger's own metrics", metadata: ["error": "\(error)"])
      }
      return nil
    }
  }
}
