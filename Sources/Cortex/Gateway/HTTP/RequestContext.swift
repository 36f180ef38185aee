import Accounting
import Core
import HTTPServer
import JSON
import LLMProtocols
import Logging
import NIOHTTP1
import Providers
import Streaming

/// One request, as middleware and handlers see it. Confined to the request's task.
///
/// Each middleware adds what it has learned. It is a class, because a copy in every layer's stack
/// frame would cost time for each request and memory for each open stream.
final class RequestContext {
  let exchange: HTTPExchange
  let id: String
  let start = SystemTime().now
  let path: RequestPath
  /// `nil` unless the path is a known one under `/v1/`.
  let operation: APIOperation?
  /// Whether the client expects Anthropic's format. On paths that both APIs share, the
  /// `anthropic-version` header decides.
  let usesAnthropicFormat: Bool
  let body: RequestBodyReader
  let logger: Logger

  var log = AccessLogEntry()
  /// Headers for whichever response is sent, including an error response.
  var responseHeaders: HeaderList = []
  /// The request headers, without those that `AccessPolicy` keeps from providers.
  var providerHeaders: HTTPHeaders
  /// What to request from a provider. `AdmissionControl` sets the model.
  var call: ProviderCall
  /// Set by `AuthenticationMiddleware`.
  var caller = Caller.anonymous
  /// Whether the client has asked for an agent. Set by `GenerationHandler`.
  var wantsAgent = false
  /// Set by `AdmissionControl`, unless the request is free.
  var usage: UsageTracker?
  /// Set by `AdmissionControl`, if the IDs in the response need an owner.
  var issuedIDs: IssuedIDs?
  /// Where the request was served. Set by `AdmittedRequest`.
  var placement: Placement?
  /// What to charge and report, as far as it is known.
  var outcome = RequestOutcome()

  init(_ exchange: HTTPExchange, bodyLimits: RequestBodyLimits, logger: Logger) {
    let request = exchange.request
    self.exchange = exchange
    self.logger = logger
    id = RequestID.make(from: request.headers.first(name: "x-request-id"))
    path = RequestPath(request.uri)
    if case .api(let path, let query) = path {
      call = ProviderCall(method: request.method, path: path, query: query)
      operation = APIOperation.find(path)
    } else {
      call = ProviderCall(method: request.method, path: "")
      operation = nil
    }
    providerHeaders = request.headers
    usesAnthropicFormat =
      switch call.endpoint {
      case .messages: true
      case .models, .other: request.headers.contains(name: "anthropic-version")
      default: false
      }
    body = RequestBodyReader(exchange, limits: bodyLimits)
  }

  var headers: HTTPHeaders { exchange.request.headers }
  var endpoint: Endpoint { call.endpoint }
  var allowedMethods: [HTTPMethod] { operation?.methods ?? [.GET, .HEAD] }

  var hasAgentHeader: Bool { headers.first(name: "cortex-mode")?.lowercased() == "true" }

  var requestLimits: RequestLimits {
    RequestLimits(json: .init(bytes: body.limits.maximumBytes, depth: 128, values: 1 << 20))
  }

  /// The log fields that say which request this is, and whose.
  var identity: [(key: String, text: String?)] {
    [
      ("request", id), ("user", call.account.isEmpty ? nil : caller.name),
      ("key", caller.keyLabel ?? log.refusedKey), ("team", caller.team),
    ]
  }

  /// A logger for the request's tool calls, which adds its ``identity``.
  var toolLogger: Logger {
    var logger = logger
    for (key, text) in identity { logger[metadataKey: key] = text.map { .string($0) } }
    return logger
  }

  /// Reads the whole body and parses it, off the event loop if it is large.
  func parseBody<Value>(
    _ parse: (_ bytes: [UInt8], _ limits: RequestLimits) throws(APIError) -> Value
  ) async throws -> Value {
    let bytes = try await body.collect(for: caller)
    let limits = requestLimits
    return try await CPUOffload.run(byteCount: bytes.count) { () throws(APIError) in
      try parse(bytes, limits)
    }
  }
}
