import Prometheus
import Testing

@testable import ServiceKit

@Suite(.timeLimit(.minutes(1))) struct ReadinessMetricTests {
  private func scraped(_ readiness: Readiness?) async -> [String] {
    var routes = MonitorRoutes()
    let other = MetricName(sanitizing: "process_ready_for_more")
    routes.addMetrics(
      PrometheusRegistry(), readiness: readiness,
      families: { [MetricFamily(other, .gauge, samples: [Sample(other, value: 7)])] })
    let response = await routes.respond(to: MonitorRequest(uri: "/metrics"))
    return String(decoding: response.body, as: UTF8.self).split(separator: "\n").map(String.init)
      .filter { $0.hasPrefix("process_ready") }
  }

  /// Reads the gauge directly: a scrape also reports 0 if a healthy check is delayed by two seconds.
  private func value(_ readiness: Readiness) async -> [Double] {
    await readiness.metricFamily(timeout: .seconds(3600)).samples.map(\.value)
  }

  @Test func matchesTheReadinessProbe() async {
    let responses = Collected<Health>()
    let readiness = Readiness(checks: [HealthCheck("store") { responses.all.last ?? .healthy }])
    #expect(await value(readiness) == [1])
    responses.append(.unhealthy("away"))
    #expect(await scraped(readiness) == ["process_ready 0", "process_ready_for_more 7"])
    responses.append(.healthy)
    #expect(await value(readiness) == [1])
    readiness.stop()
    #expect(await scraped(readiness) == ["process_ready 0", "process_ready_for_more 7"])
  }

  @Test func isMissingWhereThereIsNoProbe() async {
    #expect(await scraped(nil) == ["process_ready_for_more 7"])
  }

  @Test func aHangingCheckDoesNotFailTheScrape() async {
    let readiness = Readiness(
      checks: [
        HealthCheck("store") {
          try? await Task.sleep(for: .seconds(3600))
          return .healthy
        }
      ])
    let family = await readiness.metricFamily(timeout: .milliseconds(20))
    #expect(family.samples.map(\.value) == [0])
  }
}
