import Core
import ExpositionFormats
import ServiceKit

/// Fetches and parses the metrics of all sources (the Prometheus exporters to merge) concurrently.
struct Scraper: Sendable {
  let sources: [Source]
  private let reader: any SourceReader
  private let maximumBytes: Int
  private let budget: ByteBudget
  private let sourceLabel: String

  /// Creates a scraper. `sourceLabel` names the label that will be added to samples; empty for
  /// none.
  init(
    _ sources: [Source], reader: any SourceReader, maximumBytes: Int, budget: ByteBudget,
    sourceLabel: String
  ) {
    self.sources = sources
    self.reader = reader
    self.maximumBytes = maximumBytes
    self.budget = budget
    self.sourceLabel = sourceLabel
  }

  /// Returns one scrape per source, in order. Sources that are incomplete after `timeout` fail, but
  /// a file read is not interrupted.
  ///
  /// If the task is cancelled, the results are meaningless.
  func scrape(accept: String, timeout: Duration) async -> [Scrape] {
    await withTaskGroup(of: (Int, Scrape).self) { group in
      for (index, source) in sources.enumerated() {
        // Parsing is CPU-bound and must stay off the event loops.
        group.addTask(executorPreference: globalConcurrentExecutor) {
          (index, await scrape(source, accept: accept, timeout: timeout))
        }
      }
      var scrapes: [Scrape?] = sources.map { _ in nil }
      for await (index, scrape) in group { scrapes[index] = scrape }
      return scrapes.compactMap { $0 }
    }
  }

  private func scrape(_ source: Source, accept: String, timeout: Duration) async -> Scrape {
    let start = ContinuousClock.now
    var limits = ExpositionLimits()
    limits.deadline = start + timeout
    // A parsed sample needs about 32 more bytes, half of them only during parsing.
    limits.samples = min(limits.samples, max(100_000, maximumBytes / 32))
    let reservation = budget.makeReservation()
    let result: Result<Exposition, ScrapeFailure>
    do throws(ScrapeFailure) {
      let response = try await read(
        source, accept: accept, timeout: timeout, reservation: reservation)
      do throws(ExpositionError) {
        result = .success(
          try Exposition(
            parsing: response.bytes, format: response.format, reservedLabel: sourceLabel,
            limits: limits))
      } catch {
        throw ScrapeFailure(error == .deadlineExceeded ? .timeout : .syntax, "\(error)")
      }
    } catch {
      result = .failure(error)
    }
    return Scrape(
      source: source, duration: (ContinuousClock.now - start).seconds, result: result,
      reservation: reservation)
  }

  private func read(
    _ source: Source, accept: String, timeout: Duration, reservation: ByteBudget.Reservation
  ) async throws(ScrapeFailure) -> SourceResponse {
    let request = SourceRequest(
      accept: accept, maximumBytes: maximumBytes, reservation: reservation, timeout: timeout)
    do {
      return try await withDeadline(.now + timeout) { try await reader.read(source, request) }
    } catch {
      throw error as? ScrapeFailure
        ?? ScrapeFailure(.timeout, "the response timed out after \(timeout.seconds) s")
    }
  }
}
