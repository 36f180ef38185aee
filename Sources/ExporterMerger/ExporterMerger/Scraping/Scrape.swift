import Core
package import Prometheus

/// The result of scraping one source once.
package struct Scrape: Sendable {
  package let source: Source
  /// In seconds, including parsing.
  package let duration: Double
  package let result: Result<Exposition, ScrapeFailure>
  /// Keeps the exposition's bytes charged to the budget.
  let reservation: ByteBudget.Reservation
}
