/// How long a source may take.
package struct ScrapeTimeout: Sendable {
  /// What the scraper sends with each request.
  package static let header = "X-Prometheus-Scrape-Timeout-Seconds"

  /// What the configuration says, if anything.
  package let configured: Duration?

  package init(configured: Duration?) { self.configured = configured }

  /// Less than the scraper waits, so that what is there still gets to it.
  ///
  /// - Parameter header: the value of ``header``, if the scraper sent it.
  package func sourceTimeout(header: String?) -> Duration {
    let requested = Self.seconds(header).map { Duration.nanoseconds(Int64($0 * 0.9e9)) }
    return switch (configured, requested) {
    case (let configured?, let requested?): min(configured, requested)
    case (let timeout?, nil), (nil, let timeout?): timeout
    case (nil, nil): .seconds(10)
    }
  }

  /// How long an answer may take, from the request to its last byte: by then whoever asked has given
  /// up, even if he still reads a byte now and then.
  package func responseTimeout(header: String?) -> Duration {
    if let requested = Self.seconds(header) { return .nanoseconds(Int64(requested * 1e9)) + .seconds(5) }
    return sourceTimeout(header: nil) + .seconds(60)
  }

  private static func seconds(_ header: String?) -> Double? {
    guard let header, let seconds = Double(header), seconds > 0, seconds <= 86_400 else {
      return nil
    }
    return seconds
  }
}
