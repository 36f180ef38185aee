import CoreMetrics
import Metrics
import ResumableStreams

/// What is looked at when somebody asks for metrics.
struct GatewayGauges: Sendable {
  let breaker: CircuitBreaker
  let streams: ResumableStreams
  let unattendedStreams: UnattendedStreams
  let bodies: BodyRoom
  private let held = Gauge(label: "cortex_request_body_bytes")
  private let state = Gauge(label: "cortex_flex_breaker_state")
  private let bytes = Gauge(label: "cortex_buffer_bytes")
  private let lag = Gauge(label: "cortex_buffer_lag_seconds")
  private let lost = Gauge(label: "cortex_buffer_lost_events")
  private let readers = Gauge(label: "cortex_buffer_readers")
  private let open = Gauge(label: "cortex_buffer_streams")
  private let unattended = Gauge(label: "cortex_unattended_streams")

  init(
    breaker: CircuitBreaker, streams: ResumableStreams, unattendedStreams: UnattendedStreams,
    bodies: BodyRoom
  ) {
    self.breaker = breaker
    self.streams = streams
    self.unattendedStreams = unattendedStreams
    self.bodies = bodies
  }

  func record() async {
    state.record(await breaker.look().rawValue)
    held.record(bodies.held)
    let statistics = streams.statistics
    bytes.record(statistics.bytes)
    lag.record(statistics.lag / .seconds(1))
    lost.record(statistics.lostEvents)
    readers.record(statistics.waitingReaders)
    open.record(statistics.openStreams)
    unattended.record(unattendedStreams.total)
  }
}
