import Accounting
import Core
import CoreMetrics
import Metrics
import Providers

/// Samples the gateway's Prometheus gauges on each scrape.
struct GatewayGauges: Sendable {
  let bodyBudget: ByteBudget
  let providers: ProviderSet
  let accountant: Accountant

  func record() {
    Gauge(label: "cortex_request_body_bytes").record(bodyBudget.used)
    for (source, failure) in accountant.priceSources {
      Gauge(label: "cortex_prices_outdated", dimensions: [("source", source)])
        .record(failure == nil ? 0 : 1)
    }
    if let keys = accountant.users.keys {
      Gauge(label: "cortex_keys_outdated").record(keys.failure == nil ? 0 : 1)
    }
    if let tokens = accountant.users.tokens {
      Gauge(label: "cortex_issuer_keys_outdated").record(tokens.failure == nil ? 0 : 1)
    }
    let all = providers.all
    Gauge(label: "cortex_failing_providers").record(all.count { !$0.health.failingModels.isEmpty })
    Gauge(label: "cortex_queued_requests").record(
      all.reduce(0) { $0 + ($1.slots?.counts.waiting ?? 0) })
  }
}
