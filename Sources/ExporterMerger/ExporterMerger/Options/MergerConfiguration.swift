/// The validated options of exporter-merger. A source is a Prometheus exporter whose metrics it
/// merges.
package struct MergerConfiguration: Sendable {
  package var port: Int
  package var sources: [Source]
  /// The timeout for each source; `nil` derives it from Prometheus's scrape timeout header.
  package var timeout: Duration?
  /// The maximum size of one source's response.
  package var maximumBodyBytes: Int
  /// The maximum bytes of source responses held by all concurrent scrapes.
  package var maximumTotalBytes: Int
  /// The label that identifies a sample's source; empty for none.
  package var sourceLabel: String
  package var terminationGracePeriod: Duration
  /// How long to keep serving after SIGTERM.
  package var lameDuck: Duration
  package var keepsAlive: Bool

  /// The default source label.
  package static let sourceLabel = "merger_url"
}
