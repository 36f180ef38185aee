import HTTPClient
import HTTPServer
import LLMProtocols
import NIOHTTP1

/// One request on its way through the gateway, and what became of it.
struct Visit {
  let exchange: HTTPExchange
  let id: String
  let start = ContinuousClock.now
  var endpoint = Endpoint.other
  var caller = Caller.anonymous
  /// As the client calls it.
  var model: String?
  var provider: String?
  /// What the provider calls the request: whoever asks it for help is asked for that.
  var providerRequest: String?
  /// The body, if somebody has read it for somebody else.
  var body: [UInt8]?
  /// What the body takes of the room for all, until the provider answers.
  var held: HeldBody?
  /// Nil: there was no answer.
  var status: Int?
  /// Whether its client may come back for the rest of a stream.
  let isResumable: Bool
  /// What has to be settled at the end; nil: nothing, or somebody else does it.
  var bill: Bill?
  /// What the answer says of the caller's budget.
  var limitFields: [(name: String, value: String)] = []
  /// What is left of that budget for this request, all that it asks for together; nil: nobody knows.
  var tokensLeft: Int?
  /// The client has left before its answer was whole.
  var isLeft = false
  /// What was wrong, for the log.
  var failure: String?

  init(_ exchange: HTTPExchange) {
    self.exchange = exchange
    isResumable =
      exchange.request.headers.first(name: "cortex-resumable")?.lowercased() != "false"
    id = RequestID.take(exchange.request.headers.first(name: "x-request-id"))
  }

  var headers: HTTPHeaders { exchange.request.headers }

  /// Nobody needs the body any more.
  mutating func releaseBody() {
    body = nil
    held = nil
  }

  /// Notes whose answer it is.
  mutating func note(_ answer: Providers.Answer) {
    provider = answer.provider.name
    providerRequest = answer.response.header("x-request-id").map { String($0.prefix(128)) }
  }

  /// Whether the client expects answers and errors in Anthropic's shape, also where both APIs have
  /// the same path.
  var speaksAnthropic: Bool {
    switch endpoint {
    case .messages: true
    case .models, .other: headers.contains(name: "anthropic-version")
    default: false
    }
  }

  /// Notes that an answer is not whole; nil: it is.
  mutating func fail(_ error: APIError?) {
    guard let error else { return }
    failure = error.error.code ?? error.error.type
    bill?.fail(error)
  }
}
