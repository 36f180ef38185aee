import Core
import CoreMetrics
import LLMProtocols
import Metrics
import Synchronization

/// The metrics by model and user. Names follow OpenTelemetry's conventions for generative AI where
/// those apply (https://opentelemetry.io/docs/specs/semconv/gen-ai/gen-ai-metrics/).
package final class UsageMetrics: Sendable {
  /// Cardinality limits. Clients choose model and user names; any beyond these count as `other`.
  private static let maximumModels = 200
  private static let maximumUsers = 2000
  /// The limit on combinations of user and model.
  private static let maximumPairs = 4000
  private static let other = "other"
  /// Stands for all users whom the metrics do not name. Their series have no label `user`.
  private static let unnamed = ""
  /// The size of the largest metric, `processed_tokens_total`: four series per pair, and four per
  /// user for the model `other`.
  package static let maximumSeries = 4 * (maximumPairs + maximumUsers + 1)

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
      duration = timer(error: "")
      failed = timer(error: "failed")
      firstToken = Timer(label: "gen_ai_server_time_to_first_token_seconds", dimensions: common)
      input = usage("input")
      output = usage("output")
    }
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
    /// Created with the first charge, so that a gateway without prices has no such series.
    private let spend = Mutex<FloatingPointCounter?>(nil)

    init(user: String, model: String) {
      let labels = [("model", model)] + (user == UsageMetrics.unnamed ? [] : [("user", user)])
      func counter(_ usage: String) -> Counter {
        Counter(label: "processed_tokens_total", dimensions: [("usage", usage)] + labels)
      }
      self.labels = labels
      input = counter("input")
      cached = counter("cached_input")
      output = counter("output")
      reasoning = counter("reasoning")
    }

    func add(_ cost: Money) {
      spend.withLock { spend in
        spend = spend ?? FloatingPointCounter(label: "cortex_spend_total", dimensions: labels)
        spend?.increment(by: cost.approximation)
      }
    }
  }

  private let table = Mutex(SeriesTable())
  private let namesUsers: Bool

  /// - Parameter namesUsers: Whether other users than `anonymous` have the label `user`.
  init(namesUsers: Bool) { self.namesUsers = namesUsers }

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
    let (_, counters) = series(record)
    if let cost {
      counters.add(cost)
    } else {
      Counter(label: "cortex_unpriced_requests_total", dimensions: counters.labels).increment()
    }
  }

  /// A name gets its own label only once a provider has responded to it, so that made-up names do
  /// not use up the limits.
  private func series(_ record: UsageRecord) -> (ModelSeries, TokenCounters) {
    let endpoint = record.endpoint
    let isConfirmed =
      record.firstToken != nil || record.usage.map { !$0.isEstimate || $0.usage.output > 0 } == true
    let isNamed = namesUsers || record.user == Caller.anonymous.name
    let name = isNamed ? record.user : Self.unnamed
    return table.withLock { table in
      if let tokens = table.users[name]?[record.model],
        let series = table.models[record.model]?[endpoint]
      {
        return (series, tokens)
      }
      var model = Self.label(record.model, table.models.keys, isConfirmed ? Self.maximumModels : 0)
      let user =
        isNamed ? Self.label(name, table.users.keys, isConfirmed ? Self.maximumUsers : 0) : name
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
