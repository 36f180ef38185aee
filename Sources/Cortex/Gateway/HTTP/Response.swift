import Accounting
import HTTPServer
import LLMProtocols
import Logging
import NIOCore
import NIOHTTP1
import Providers
import Streaming

/// Response headers, in the order in which they are sent.
typealias HeaderList = [(name: String, value: String)]

/// What a handler returns.
struct Response {
  enum Body {
    case bytes(ByteBuffer)
    /// Is sent in the format of the API that the client uses.
    indirect case error(APIError)
    /// A provider's body, which is relayed as it arrives.
    case relayed(ProviderReply)
    case events(any EventSource)
    /// Upgrades the connection with the given head. When the new protocol has ended, it returns the
    /// tokens used.
    case upgrade((HTTPServerResponseHead) async throws -> UsageMeter.Reading?)
  }

  /// `x-accel-buffering` stops nginx from buffering the events.
  static let eventHeaders: HeaderList = [
    ("content-type", "text/event-stream; charset=utf-8"), ("cache-control", "no-cache"),
    ("x-accel-buffering", "no"),
  ]

  var status = 200
  var headers: HeaderList
  var body: Body
  /// The tokens used, if they are known before the body is sent.
  var usage: UsageMeter.Reading?

  var isEventStream: Bool { headers.contains { $0.value == ServerSentEventEncoder.contentType } }

  static func json(_ bytes: [UInt8], status: Int = 200, usage: UsageMeter.Reading? = nil)
    -> Response
  {
    Response(
      status: status, headers: [("content-type", "application/json")],
      body: .bytes(ByteBuffer(bytes: bytes)),
      usage: usage)
  }

  static func error(_ error: APIError, headers: HeaderList) -> Response {
    Response(
      status: error.status, headers: [("content-type", "application/json")] + headers,
      body: .error(error))
  }

  /// Records a provider's error response and converts it for the client.
  static func providerError(
    status: Int, headers: HTTPHeaders, body: ByteBuffer, context: RequestContext
  ) -> Response {
    context.log.failure = "provider: \(status)"
    let failure = APIError(providerStatus: status, body: body)
    context.outcome.recordFailure(failure)
    if status == 401 {
      context.logger.error(
        "A provider rejected the gateway's API key",
        metadata: ["provider": "\(context.log.provider ?? "")"])
    }
    return error(
      failure,
      headers: ForwardedHeaders.toClient(headers).filter { $0.name.lowercased() != "content-type" })
  }
}

extension APIError {
  static let crossOrigin = forbidden(
    "Cross-origin requests are not allowed: set --api-keys-file, or name the origin in --cors-origins."
  )

  static func methodNotAllowed(_ message: String) -> Self {
    Self(
      status: 405, ErrorObject(message, type: "invalid_request_error", code: "method_not_allowed"))
  }
}
