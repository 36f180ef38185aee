import Core
import CoreMetrics
import Metrics
import Providers
import ResumableStreams
import Streaming

/// Samples the gateway's Prometheus gauges on each scrape.
struct GatewayGauges: Sendable {
  let streams: ResumableStreams
  /// Streamed responses that continue after their client disconnected.
  let unattendedStreams: UnattendedStreams
  let bodyBudget: ByteBudget
  let providers: ProviderSet

  func record() async {
    let statistics = streams.statistics
    Gauge(label: "cortex_request_body_bytes").record(bodyBudget.used)
    Gauge(label: "cortex_buffer_bytes").record(statistics.bytes)
    Gauge(label: "cortex_buffer_lag_seconds").record(statistics.lag / .seconds(1))
    Gauge(label: "cortex_buffer_lost_events").record(statistics.lostEvents)
    Gauge(label: "cortex_buffer_readers").record(statistics.waitingReaders)
    Gauge(label: "cortex_buffer_streams").record(statistics.openStreams)
    Gauge(label: "cortex_unattended_streams").record(unattendedStreams.total)
    let all = providers.all
    Gauge(label: "cortex_failing_providers").record(all.count { !$0.health.failingModels.isEmpty })
    Gauge(label: "cortex_queued_requests").record(
      all.reduce(0) { $0 + ($1.slots?.counts.waiting ?? 0) })
  }
}
