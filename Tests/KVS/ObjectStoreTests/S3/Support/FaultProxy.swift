import HTTPClient
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization
import TestSupport

/// A fault that is injected into one S3 request or its response.
enum Fault: Sendable {
  case none
  /// Responds with an error status and code, without forwarding the request.
  case refuse(Int, String)
  /// Forwards the request, and then responds with an error.
  case refuseAfter(Int, String)
  /// Closes the connection without forwarding the request.
  case drop
  /// Forwards the request, and then closes the connection without a response.
  case loseResponse
  /// Closes the connection after this many bytes of the response body.
  case cut(Int)
  /// Stalls after this many bytes of the response body.
  case stall(Int)
  /// Responds with these raw bytes.
  case respondWith(String)
}

/// A proxy between a store and an S3 server that injects faults.
final class FaultProxy: Sendable {
  typealias Plan = @Sendable (HTTPRequestHead, Int) -> Fault

  let port: Int
  private let seen = Mutex<[String]>([])

  var endpoint: String { "http://127.0.0.1:\(port)" }

  /// `METHOD target` of all requests.
  var requests: [String] { seen.withLock { $0 } }

  private init(port: Int) { self.port = port }

  /// - Parameter plan: Chooses the fault, given a request's head and its zero-based index.
  static func with<Result: Sendable>(
    _ target: Int, _ plan: @escaping Plan, _ body: (FaultProxy) async throws -> Result
  ) async throws -> Result {
    let listener = try await ConnectionListener {
      try $0.pipeline.syncOperations.addHandler(ByteToMessageHandler(HTTPRequestDecoder()))
    }
    let proxy = FaultProxy(port: listener.port)
    var configuration = HTTPUpstreamConfiguration(
      origin: HTTPOrigin(usesTLS: false, host: "127.0.0.1", port: target))
    configuration.waitTimeout = .seconds(120)
    configuration.connectTimeout = .seconds(120)
    configuration.responseTimeout = .seconds(120)
    configuration.bodyIdleTimeout = .seconds(120)
    let upstream = try HTTPUpstream(
      configuration: configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton)
    defer { upstream.shutDown() }
    return try await listener.run { connection, _ in
      await proxy.serve(connection, upstream, plan)
    } _: {
      try await body(proxy)
    }
  }

  private func serve(
    _ connection: NIOAsyncChannel<HTTPServerRequestPart, ByteBuffer>, _ upstream: HTTPUpstream,
    _ plan: Plan
  ) async {
    // Connection errors are expected here.
    try? await connection.executeThenClose { inbound, outbound in
      var head: HTTPRequestHead?
      var body = ByteBuffer()
      for try await part in inbound {
        switch part {
        case .head(let next): (head, body) = (next, ByteBuffer())
        case .body(var more): body.writeBuffer(&more)
        case .end:
          guard let head else { return }
          let number = seen.withLock { seen in
            seen.append("\(head.method) \(head.uri)")
            return seen.count - 1
          }
          let staysOpen = try await respond(head, body, plan(head, number), upstream, outbound)
          if !staysOpen { return }
        }
      }
    }
  }

  /// Serves one request, and returns whether the connection stays open.
  private func respond(
    _ head: HTTPRequestHead, _ body: ByteBuffer, _ fault: Fault, _ upstream: HTTPUpstream,
    _ outbound: NIOAsyncChannelOutboundWriter<ByteBuffer>
  ) async throws -> Bool {
    switch fault {
    case .drop: return false
    case .respondWith(let text):
      try await outbound.write(ByteBuffer(string: text))
      return true
    case .refuse(let status, let code):
      try await outbound.write(errorResponse(head, status, code))
      return true
    case .none, .refuseAfter, .loseResponse, .cut, .stall: break
    }
    let response = try await forward(head, body, upstream)
    let value = try await response.collect(upTo: 1 << 30)
    switch fault {
    case .refuseAfter(let status, let code):
      try await outbound.write(errorResponse(head, status, code))
    case .loseResponse: return false
    case .cut(let count):
      try await outbound.write(text(response, value, count))
      return false
    case .stall(let count):
      try await outbound.write(text(response, value, count))
      try await Task.sleep(for: .seconds(600))
    default: try await outbound.write(text(response, value, value.readableBytes))
    }
    return true
  }

  private func forward(
    _ head: HTTPRequestHead, _ body: ByteBuffer, _ upstream: HTTPUpstream
  ) async throws -> HTTPUpstreamResponse {
    var headers = head.headers
    headers.remove(name: "content-length")
    return try await upstream.send(
      HTTPUpstreamRequest(
        head.method, head.uri, headers: headers,
        body: body.readableBytes == 0 ? .none : .bytes([body])))
  }

  private func text(
    _ response: HTTPUpstreamResponse, _ body: ByteBuffer, _ count: Int
  ) -> ByteBuffer {
    var text = ByteBuffer(string: "HTTP/1.1 \(response.status) X\r\n")
    let framing = ["content-length", "transfer-encoding", "connection"]
    for (name, value) in response.headers where !framing.contains(name.lowercased()) {
      text.writeString("\(name): \(value)\r\n")
    }
    let length = response.header("content-length") ?? "\(body.readableBytes)"
    // A HEAD has a length and no body.
    text.writeString("Content-Length: \(length)\r\n\r\n")
    text.writeImmutableBuffer(body.getSlice(at: 0, length: min(count, body.readableBytes)) ?? body)
    return text
  }

  private func errorResponse(_ head: HTTPRequestHead, _ status: Int, _ code: String) -> ByteBuffer {
    let document = "<Error><Code>\(code)</Code><Message>as planned</Message></Error>"
    let body = head.method == .HEAD ? "" : document
    return ByteBuffer(
      string: "HTTP/1.1 \(status) X\r\nContent-Length: \(document.utf8.count)\r\n\r\n\(body)")
  }
}
