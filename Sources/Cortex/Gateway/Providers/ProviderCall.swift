import NIOHTTP1

/// A request to a provider, without its headers and body.
struct ProviderCall: Sendable {
  var method: HTTPMethod
  let endpoint: Endpoint
  /// The path after `/v1/`.
  var path: String
  var query: String?
  /// The client's name for the model.
  var model: String?
  /// Whether to retry after a delay when all providers have failed. Failover happens either way.
  var allowsRetries = true
  var affinity = Affinity()

  /// Whether the call creates or refers to something that only one provider and API key can see.
  var usesStoredState: Bool { affinity.usesStoredState || (endpoint == .other && model == nil) }
  /// `nil` unless the request's trace is exported.
  var span: GenAISpan?
}
