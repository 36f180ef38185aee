/// Derives exporter-merger's timeouts from its configuration and from the timeout of the scraper
/// (Prometheus). A source is an exporter that the merger scrapes in turn.
package struct ScrapeTimeout: Sendable {
  /// The request header that carries the scraper's timeout.
  package static let header = "X-Prometheus-Scrape-Timeout-Seconds"

  /// The value of `--timeout`, if set.
  package let configured: Duration?

  package init(configured: Duration?) { self.configured = configured }

  /// Returns the timeout for each source. It is at most 90% of the scraper's, so that a partial
  /// result still arrives in time.
  ///
  /// - Parameter header: The value of ``header``, if the scraper sent it.
  package func sourceTimeout(header: String?) -> Duration {
    let requested = Self.seconds(header).map { Duration.nanoseconds(Int64($0 * 0.9e9)) }
    return switch (configured, requested) {
    case (let configured?, let requested?): min(configured, requested)
    case (let timeout?, nil), (nil, let timeout?): timeout
    case (nil, nil): .seconds(10)
    }
  }

  /// Returns the time allowed from the request to the last byte of the response. By then a real
  /// scraper has given up, even if the connection still makes slow progress.
  package func responseTimeout(header: String?) -> Duration {
    if let requested = Self.seconds(header) {
      return .nanoseconds(Int64(requested * 1e9)) + .seconds(5)
    }
    return sourceTimeout(header: nil) + .seconds(60)
  }

  private static func seconds(_ header: String?) -> Double? {
    guard let header, let seconds = Double(header), seconds > 0, seconds <= 86_400 else {
      return nil
    }
    return seconds
  }
}
