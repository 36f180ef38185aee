import Core
package import ExpositionFormats

/// The result of scraping one source (a Prometheus exporter to merge) once.
package struct Scrape: Sendable {
  package let source: Source
  /// In seconds, including parsing.
  package let duration: Double
  package let result: Result<Exposition, ScrapeFailure>
  /// Counts the response's bytes toward the memory limit that all scrapes share.
  let reservation: ByteBudget.Reservation
}
