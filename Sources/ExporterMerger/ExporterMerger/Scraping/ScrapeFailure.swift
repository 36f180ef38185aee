/// The reason why an exporter's metrics are missing from the merged response.
package struct ScrapeFailure: Error, Hashable, Sendable {
  /// The values of the `reason` label.
  package enum Reason: String, Hashable, Sendable, CaseIterable {
    /// The connection failed, or closed before the response was complete.
    case connection
    /// The response was not received and parsed in time.
    case timeout
    /// The status was not 200.
    case status
    /// The body exceeded a size limit.
    case tooLarge = "too_large"
    /// The content encoding is unsupported, or the data is corrupt.
    case encoding
    /// The body is not in a valid Prometheus exposition format.
    case syntax
    /// A metrics file, bearer token file or TLS file cannot be used.
    case file
  }

  package let reason: Reason
  /// One line for the log. It must not contain secrets.
  package let detail: String

  package init(_ reason: Reason, _ detail: String) {
    self.reason = reason
    self.detail = detail
  }
}
