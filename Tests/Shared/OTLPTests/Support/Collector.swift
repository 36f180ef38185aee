import Core
import NIOCore
import NIOHTTP1
import NIOPosix

/// A local trace collector that records requests and responds as the test specifies.
final class Collector: Sendable {
  struct Request: Sendable {
    let uri: String
    let headers: HTTPHeaders
    let body: [UInt8]
  }

  enum Response: Sendable {
    case status(HTTPResponseStatus, headers: HTTPHeaders = [:])
    /// No response; the connection stays open.
    case silence
  }

  let requests = Observed<[Request]>([])
  let endpoint: String
  private let channel: any Channel

  /// - Parameter response: Chooses the response by request number, starting at 0.
  private init(_ response: @escaping @Sendable (Int) -> Response) async throws {
    let requests = requests
    channel = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
      .childChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try channel.pipeline.syncOperations.configureHTTPServerPipeline()
          try channel.pipeline.syncOperations.addHandler(Handler(requests, response))
        }
      }
      .bind(host: "127.0.0.1", port: 0).get()
    endpoint = "http://127.0.0.1:\(channel.localAddress?.port ?? 0)/v1/traces"
  }

  /// Waits until at least `count` requests have arrived, and returns all of them.
  @discardableResult
  func waitForRequests(_ count: Int) async throws -> [Request] {
    try await requests.first { $0.count >= count ? $0 : nil }
  }

  static func with<Result>(
    _ response: @escaping @Sendable (Int) -> Response = { _ in .status(.ok) },
    _ body: (Collector) async throws -> Result
  ) async throws -> Result {
    let collector = try await Collector(response)
    do {
      let result = try await body(collector)
      try await collector.channel.close()
      return result
    } catch {
      try await collector.channel.close()
      throw error
    }
  }

  private final class Handler: ChannelInboundHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias OutboundOut = HTTPServerResponsePart

    private let requests: Observed<[Request]>
    private let response: @Sendable (Int) -> Response
    private var head: HTTPRequestHead?
    private var body: [UInt8] = []

    init(_ requests: Observed<[Request]>, _ response: @escaping @Sendable (Int) -> Response) {
      self.requests = requests
      self.response = response
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
      switch unwrapInboundIn(data) {
      case .head(let head): self.head = head
      case .body(let bytes): body += bytes.readableBytesView
      case .end:
        guard let head else { return }
        let request = Request(uri: head.uri, headers: head.headers, body: body)
        let number = requests.update { requests in
          requests.append(request)
          return requests.count - 1
        }
        body = []
        guard case .status(let status, var headers) = response(number) else { return }
        headers.add(name: "Content-Length", value: "0")
        context.write(
          wrapOutboundOut(.head(.init(version: .http1_1, status: status, headers: headers))),
          promise: nil)
        context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
      }
    }
  }
}
