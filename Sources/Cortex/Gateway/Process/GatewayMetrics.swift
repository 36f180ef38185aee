import Core
import CoreMetrics
import LLMProtocols
import Metrics
import Synchronization

/// The gateway's metrics. Names follow OpenTelemetry's conventions for generative AI where those
/// apply (https://opentelemetry.io/docs/specs/semconv/gen-ai/gen-ai-metrics/).
final class GatewayMetrics: Sendable {
  /// Cardinality limits. Clients choose model and user names; any beyond these count as `other`.
  private static let maximumModels = 200
  private static let maximumUsers = 2000
  /// The limit on combinations of user and model.
  private static let maximumPairs = 4000
  private static let other = "other"
  /// The size of the largest metric, `processed_tokens_total`: four series per pair, and four per
  /// user for the model `other`.
  static let maximumSeries = 4 * (maximumPairs + maximumUsers + 1)

  private final class ModelSeries: Sendable {
    let duration: Timer
    let failed: Timer
    let firstToken: Timer
    let input: Recorder
    let output: Recorder

    init(_ endpoint: Endpoint, model: String) {
      let common = [("gen_ai_operation_name", endpoint.operation), ("gen_ai_request_model", model)]
      func usage(_ kind: String) -> Recorder {
        Recorder(
          label: "gen_ai_client_token_usage", dimensions: common + [("gen_ai_token_type", kind)])
      }
      func timer(error: String) -> Timer {
        Timer(
          label: "gen_ai_server_request_duration_seconds",
          dimensions: common + [("error_type", error)])
      }
      (duration, failed) = (timer(error: ""), timer(error: "failed"))
      firstToken = Timer(label: "gen_ai_server_time_to_first_token_seconds", dimensions: common)
      (input, output) = (usage("input"), usage("output"))
    }
  }

  private struct ResponseKey: Hashable {
    let provider: String
    let outcome: String
  }

  /// The series created so far, by model and user label.
  private struct SeriesTable {
    var models: [String: [Endpoint: ModelSeries]] = [:]
    var users: [String: [String: TokenCounters]] = [:]
    var pairs = 0
  }

  /// `processed_tokens_total` of one user and model.
  private final class TokenCounters: Sendable {
    /// The model and the user, within the cardinality limits.
    let labels: [(String, String)]
    let input: Counter
    let cached: Counter
    let output: Counter
    let reasoning: Counter

    init(user: String, model: String) {
      let labels = [("model", model), ("user", user)]
      func counter(_ usage: String) -> Counter {
        Counter(label: "processed_tokens_total", dimensions: [("usage", usage)] + labels)
      }
      self.labels = labels
      (input, cached) = (counter("input"), counter("cached_input"))
      (output, reasoning) = (counter("output"), counter("reasoning"))
    }
  }

  private let requests: [Endpoint: [Counter]]
  private let invalidRequests = Counter(
    label: "cortex_requests_total", dimensions: [("endpoint", "none"), ("status", "4xx")])
  private let inFlight = Meter(label: "cortex_requests_in_flight")
  private let streams = Meter(label: "cortex_open_streams")
  private let connections = Meter(label: "cortex_connections")
  private let failedStreams: [StreamFailureCause: Counter]
  private let providerEvents = Mutex<[String: (failovers: Counter, cooldowns: Counter)]>([:])
  private let reloadFailures = Counter(label: "cortex_upstreams_reload_failures_total")
  private let retries = Counter(label: "cortex_retries_total")
  private let table = Mutex(SeriesTable())
  private let responses = Mutex<[ResponseKey: Counter]>([:])

  private static let statusClasses = ["none", "1xx", "2xx", "3xx", "4xx", "5xx", "499"]

  init(providers: [String]) {
    requests = Dictionary(
      uniqueKeysWithValues: Endpoint.allCases.map { endpoint in
        let counters = Self.statusClasses.map { status in
          Counter(
            label: "cortex_requests_total",
            dimensions: [("endpoint", endpoint.rawValue), ("status", status)])
        }
        return (endpoint, counters)
      })
    failedStreams = Dictionary(
      uniqueKeysWithValues: StreamFailureCause.allCases.map { cause in
        let labels = [("cause", cause.rawValue)]
        return (cause, Counter(label: "cortex_broken_streams_total", dimensions: labels))
      })
    register(providers: providers)
  }

  /// Creates the series of providers that have none yet.
  func register(providers: [String]) {
    providerEvents.withLock { events in
      for name in providers where events[name] == nil {
        events[name] = (
          Counter(label: "cortex_provider_failovers_total", dimensions: [("provider", name)]),
          Counter(label: "cortex_provider_cooldowns_total", dimensions: [("provider", name)])
        )
      }
    }
  }

  func requestBegan() { inFlight.increment() }

  func requestEnded(_ endpoint: Endpoint, status: Int?, clientDisconnected: Bool) {
    inFlight.decrement()
    let index = clientDisconnected ? 6 : min((status ?? 0) / 100, 5)
    requests[endpoint]?[index].increment()
  }

  /// Records the duration and tokens of a finished request.
  func record(_ record: UsageRecord) {
    guard record.providerFailed || record.usage != nil else { return }
    let (series, tokens) = series(record)
    if record.providerFailed { series.failed.record(duration: SystemTime().now - record.start) }
    guard let usage = record.usage?.usage else { return }
    if !record.providerFailed { series.duration.record(duration: SystemTime().now - record.start) }
    if let first = record.firstToken { series.firstToken.record(duration: first - record.start) }
    series.input.record(usage.input)
    series.output.record(usage.output)
    tokens.input.increment(by: usage.input)
    tokens.cached.increment(by: usage.cachedInput)
    tokens.output.increment(by: usage.output)
    tokens.reasoning.increment(by: usage.reasoning)
  }

  /// Adds to a user's spend, or counts a request whose model has no price if `cost` is `nil`.
  func recordCost(_ cost: Money?, of record: UsageRecord) {
    let labels = series(record).1.labels
    if let cost {
      FloatingPointCounter(label: "cortex_spend_total", dimensions: labels)
        .increment(by: cost.approximation)
    } else {
      Counter(label: "cortex_unpriced_requests_total", dimensions: labels).increment()
    }
  }

  /// Counts a request that the HTTP server rejected before it reached the gateway.
  func countInvalidRequest() { invalidRequests.increment() }
  func countFailover(_ provider: String) {
    providerEvents.withLock { $0[provider] }?.failovers.increment()
  }
  func countCooldown(_ provider: String) {
    providerEvents.withLock { $0[provider] }?.cooldowns.increment()
  }
  func countReloadFailure() { reloadFailures.increment() }
  /// - Parameter outcome: The response status, or the kind of transport error.
  func countProviderResponse(_ provider: String, _ outcome: String) {
    let counter = responses.withLock { responses in
      let key = ResponseKey(provider: provider, outcome: outcome)
      if let counter = responses[key] { return counter }
      let counter = Counter(
        label: "cortex_provider_answers_total",
        dimensions: [("provider", provider), ("outcome", outcome)])
      responses[key] = counter
      return counter
    }
    counter.increment()
  }
  func countAdaptation(_ provider: String) {
    Counter(label: "cortex_provider_adaptations_total", dimensions: [("provider", provider)])
      .increment()
  }

  func countRetry() { retries.increment() }
  func streamBegan() { streams.increment() }
  func streamEnded() { streams.decrement() }
  func streamFailed(_ cause: StreamFailureCause) { failedStreams[cause]?.increment() }
  func connectionsChanged(by difference: Int) { connections.increment(by: Double(difference)) }

  // MARK: Series per model and user

  /// A name gets its own label only once a provider has responded to it, so that made-up names do
  /// not use up the limits.
  private func series(_ record: UsageRecord) -> (ModelSeries, TokenCounters) {
    let endpoint = record.endpoint
    let isConfirmed =
      record.firstToken != nil || record.usage.map { !$0.isEstimate || $0.usage.output > 0 } == true
    return table.withLock { table in
      if let tokens = table.users[record.user]?[record.model],
        let series = table.models[record.model]?[endpoint]
      {
        return (series, tokens)
      }
      var model = Self.label(record.model, table.models.keys, isConfirmed ? Self.maximumModels : 0)
      let user = Self.label(record.user, table.users.keys, isConfirmed ? Self.maximumUsers : 0)
      if table.users[user]?[model] == nil {
        if table.pairs < Self.maximumPairs { table.pairs += 1 } else { model = Self.other }
      }
      let series = table.models[model]?[endpoint] ?? ModelSeries(endpoint, model: model)
      table.models[model, default: [:]][endpoint] = series
      let tokens = table.users[user]?[model] ?? TokenCounters(user: user, model: model)
      table.users[user, default: [:]][model] = tokens
      return (series, tokens)
    }
  }

  private static func label(
    _ name: String, _ labels: Dictionary<String, some Any>.Keys, _ limit: Int
  ) -> String {
    if labels.contains(name) { return name }
    return labels.count < limit && (1...128).contains(name.utf8.count) ? name : other
  }
}
