import Accounting
package import ServiceKit

extension MetricCatalog {
  /// The metrics of `cortex-api`.
  package static let gateway = MetricCatalog(
    help: helpTexts, buckets: bucketBounds, seriesLimit: UsageMetrics.maximumSeries)

  /// OpenTelemetry's recommended buckets, extended because responses can take minutes.
  private static let bucketBounds: [String: [Double]] = [
    "gen_ai_client_token_usage": (0..<14).map { Double(1 << (2 * $0)) },
    "gen_ai_server_request_duration_seconds": (0..<17).map { 0.01 * Double(1 << $0) },
    "gen_ai_server_time_to_first_token_seconds": [
      0.001, 0.005, 0.01, 0.02, 0.04, 0.06, 0.08, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10, 30, 60,
      120, 300,
    ],
    "cortex_tool_duration_seconds": [0.01, 0.05, 0.1, 0.5, 1, 2.5, 5, 10, 30, 60, 120, 300, 600],
  ]

  private static let helpTexts = [
    "cortex_requests_total":
      "Requests by endpoint and status class; 499 means that the client disconnected.",
    "cortex_requests_in_flight": "Requests whose response is not complete yet.",
    "cortex_open_streams": "Responses that are being streamed.",
    "cortex_broken_streams_total": "Streamed responses that did not complete, by cause.",
    "cortex_connections": "Open client connections.",
    "cortex_provider_answers_total":
      "Provider requests by provider and outcome: a status or a transport error.",
    "cortex_provider_failovers_total":
      "Failovers to the next provider, by the provider that failed.",
    "cortex_provider_adaptations_total":
      "Requests that succeeded after they were adapted to a provider's refusal.",
    "cortex_provider_skips_total":
      "Requests that passed over a provider, by reason: missing_model or unpriced.",
    "cortex_provider_cooldowns_total": "Cooldowns that a provider's 429 response started.",
    "cortex_upstreams_reload_failures_total": "Invalid versions of the upstreams file.",
    "cortex_failing_providers": "Providers that keep failing for at least one model.",
    "cortex_queued_requests": "Requests that wait because of a provider's concurrency limit.",
    "cortex_retries_total": "Requests that were retried after a delay.",
    "cortex_limited_requests_total": "Requests rejected by a limit on tokens or on requests.",
    "cortex_unshared_requests_total": "Budget checks made while the store was unavailable.",
    "cortex_budgets_shared": "1 while Redis accepts writes, so that replicas share budgets.",
    "cortex_redis_losses_total": "Times that Redis came back empty or behind.",
    "cortex_state_unsaved": "1 while the state file cannot be written.",
    "gen_ai_server_request_duration_seconds":
      "Time from the request head to the end of the response.",
    "gen_ai_server_time_to_first_token_seconds":
      "Time from the request head to the first part of the response.",
    "gen_ai_client_token_usage": "Tokens per request.",
    "cortex_tool_duration_seconds": "Duration of agents' tool calls.",
    "cortex_request_body_bytes": "Bytes of buffered request bodies.",
    "cortex_spend_total": "Money spent, in the currency of the prices file, by model and user.",
    "cortex_unpriced_requests_total": "Requests that were served without a price for their model.",
    "cortex_estimated_charges_total":
      "Charges whose usage or price was estimated.",
    "cortex_prices_outdated": "1 while the latest version of a source of prices cannot be loaded.",
    "cortex_keys_outdated":
      "1 while the keys file is missing or invalid, so that old keys are in use.",
    "cortex_issuer_keys_outdated": "1 while the keys of a token issuer cannot be loaded.",
    "cortex_budget_refusals_total":
      "Requests rejected by a budget in money, by reason: spent, reserved or unpriced.",
    "processed_tokens_total": "Tokens, by kind, model and user.",
  ]
}
