import HTTPServer
import LLMProtocols
import Logging
import NIOCore
import NIOHTTP1

/// Response headers, in the order in which they are sent.
typealias HeaderList = [(name: String, value: String)]

/// What a handler returns.
struct Response {
  enum Body {
    case bytes(ByteBuffer)
    /// Writes the body to the exchange and finishes it. `length` is `nil` if unknown.
    case stream(length: Int?, write: () async throws -> Void)
    /// Upgrades the connection with the given head, and returns when the new protocol has ended.
    case upgrade((HTTPServerResponseHead) async throws -> Void)
  }

  var status = 200
  var headers: HeaderList
  var body: Body
  /// The tokens used, if they are known before the body is sent.
  var usage: UsageMeter.Reading?

  static func json(_ bytes: [UInt8], status: Int = 200, usage: UsageMeter.Reading? = nil)
    -> Response
  {
    Response(
      status: status, headers: [("content-type", "application/json")],
      body: .bytes(ByteBuffer(bytes: bytes)),
      usage: usage)
  }

  /// An error in the format of the API that the client uses.
  static func error(_ error: APIError, headers: HeaderList, context: RequestContext) -> Response {
    var response = json(
      context.usesAnthropicFormat
        ? MessagesError(error).encoded(requestID: context.id) : error.error.encoded,
      status: error.status)
    response.headers += headers
    return response
  }

  /// Records a provider's error response and converts it for the client.
  static func providerError(
    status: Int, headers: HTTPHeaders, body: ByteBuffer, context: RequestContext
  ) -> Response {
    context.log.failure = "provider: \(status)"
    context.usage.update { $0.recordStatus(status) }
    if status == 401 {
      context.logger.error(
        "A provider rejected the gateway's API key",
        metadata: ["provider": "\(context.log.provider ?? "")"])
    }
    return error(
      APIError(providerStatus: status, body: body),
      headers: ForwardedHeaders.toClient(headers).filter { $0.name.lowercased() != "content-type" },
      context: context)
  }
}

/// Sends the response to one request.
final class ResponseWriter {
  private let exchange: HTTPExchange
  private var commonHeaders: HeaderList = []
  /// The status of the last response that was begun, if any.
  private(set) var status: Int?

  init(_ exchange: HTTPExchange) { self.exchange = exchange }

  /// Adds headers to whichever response is sent, including an error response.
  func addHeaders(_ headers: HeaderList) { commonHeaders += headers }

  func send(_ response: Response) async throws {
    status = response.status
    let head = head(of: response)
    switch response.body {
    case .bytes(let bytes): try await exchange.respond(head, bytes)
    case .stream(let length, let write):
      try exchange.begin(head, length: length)
      try await write()
    case .upgrade(let upgrade): try await upgrade(head)
    }
  }

  @inline(never)
  private func head(of response: Response) -> HTTPServerResponseHead {
    var head = HTTPServerResponseHead(HTTPResponseStatus(statusCode: response.status))
    for (name, value) in commonHeaders { head.add(name: name, value) }
    for (name, value) in response.headers { head.add(name: name, value) }
    return head
  }
}
