package import LLMProtocols
package import NIOHTTP1

/// A request to a provider, without its headers and body.
package struct ProviderCall: Sendable {
  package var method: HTTPMethod
  package let endpoint: Endpoint
  /// The path after `/v1/`.
  package var path: String
  package var query: String?
  /// The client's name for the model.
  package var model: String?
  /// Identifies the user. Users share neither conversations, learned quirks nor suspicions.
  package var account = ""
  /// Whether to retry after a delay when all providers have failed. Failover happens either way.
  package var allowsRetries = true
  /// The names of the upstreams that may serve it; nil if all may.
  package var upstreams: [String]?
  /// Where the state is that it uses, or that it should meet.
  package var placement: Placement?
  /// For how long the response is still read after the task is cancelled.
  package var readOnTime: Duration?
  var affinity = Affinity()

  /// Whether the call creates or refers to something that only one provider and API key can see.
  var usesStoredState: Bool { affinity.usesStoredState || (endpoint == .other && model == nil) }
  /// Whether the call can be sent again after a provider may have processed it. That can cost tokens,
  /// but has no side effects.
  var isRepeatable: Bool {
    switch endpoint {
    case .chat, .messages, .responses, .embeddings, .models: true
    case .images, .audio, .realtime: false
    case .other: ["completions", "moderations", "rerank", "responses/compact"].contains(path)
    }
  }
  /// `nil` unless the request's trace is exported.
  package var span: GenAISpan?

  /// Creates a call that any upstream of its model may serve.
  ///
  /// - Parameters:
  ///   - method: The client's method.
  ///   - path: The normalized path after `/v1/`.
  ///   - query: The query string without its `?`.
  ///   - model: Nil if it is not known yet.
  package init(method: HTTPMethod, path: String, query: String? = nil, model: String? = nil) {
    self.model = model
    self.method = method
    self.path = path
    self.query = query
    endpoint = Endpoint(path: path)
  }
}
