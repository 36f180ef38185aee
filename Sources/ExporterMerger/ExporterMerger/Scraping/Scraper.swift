import Core
import Prometheus
import ServiceKit

/// Asks all sources at once.
struct Scraper: Sendable {
  let sources: [Source]
  private let reader: any SourceReader
  private let maximumBytes: Int
  private let budget: ByteBudget
  private let sourceLabel: String

  /// - Parameters:
  ///   - sourceLabel: the name of the label that samples will get; empty: none.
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

  /// One scrape for each source, in their order: when the timeout is over, sources that have not
  /// been read to the end are left out. A source that is read as a file is not interrupted.
  ///
  /// If the task is cancelled, the scrapes say nothing about the sources.
  func scrape(accept: String, timeout: Duration) async -> [Scrape] {
    await withTaskGroup(of: (Int, Scrape).self) { group in
      for (number, source) in sources.enumerated() {
        // Reading bytes is work, which no connection's event loop should wait for.
        group.addTask(executorPreference: globalConcurrentExecutor) {
          (number, await scrape(source, accept: accept, timeout: timeout))
        }
      }
      var scrapes: [Scrape?] = sources.map { _ in nil }
      for await (number, scrape) in group { scrapes[number] = scrape }
      return scrapes.compactMap { $0 }
    }
  }

  private func scrape(_ source: Source, accept: String, timeout: Duration) async -> Scrape {
    let start = ContinuousClock.now
    var limits = ExpositionLimits()
    limits.deadline = start + timeout
    // Each sample costs as much again as these bytes, half of it while the source is read.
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
        throw ScrapeFailure(error == .late ? .timeout : .syntax, "\(error)")
      }
    } catch {
      result = .failure(error)
    }
    return Scrape(
      source: source, duration: (ContinuousClock.now - start).seconds, result: result,
      reservation: reservation)
  }

  /// Reads a source, or gives up when the time is over, whatever the source does.
  private func read(
    _ source: Source, accept: String, timeout: Duration, reservation: ByteBudget.Reservation
  ) async throws(ScrapeFailure) -> SourceResponse {
    let request = SourceRequest(
      accept: accept, maximumBytes: maximumBytes, reservation: reservation, timeout: timeout)
    do {
      return try await withDeadline(.now + timeout) { try await reader.read(source, request) }
    } catch {
      throw error as? ScrapeFailure
        ?? ScrapeFailure(.timeout, "the response was not complete after \(timeout.seconds) s")
    }
  }
}
