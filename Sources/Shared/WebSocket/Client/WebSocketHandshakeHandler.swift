import NIOCore
import NIOHTTP1
import NIOWebSocket

/// Performs the client's opening handshake (RFC 6455, section 4.1).
///
/// The handler sits in front of SwiftNIO's HTTP codec and passes it only the HTTP response. It
/// keeps the bytes that follow a successful upgrade, and forwards them when it is removed. Left to
/// the HTTP decoder, those first frames would be lost if the server closed the connection at once.
final class WebSocketHandshakeHandler: ChannelInboundHandler, RemovableChannelHandler {
  typealias InboundIn = ByteBuffer
  typealias InboundOut = ByteBuffer

  private enum State {
    case idle
    case awaitingResponse
    case readingErrorBody(HTTPResponseHead, ByteBuffer)
    case finished
  }

  private static let maximumInformationalResponses = 16

  private let url: WebSocketURL
  private let configuration: WebSocketConfiguration
  private let upgrader: NIOWebSocketClientUpgrader
  /// Released when called, because the result refers back to this handler.
  private var completion: ((Result<WebSocketChannel, WebSocketError>) -> Void)?
  private var state = State.idle
  private var httpHandlers: [any RemovableChannelHandler] = []
  /// The result so far. It is reported once the HTTP decoder has returned.
  private var outcome: Result<HTTPResponseHead, WebSocketError>?
  private var unread = ByteBuffer()
  private var headBytes = 0
  private var informationalResponses = 0

  /// - Parameter completion: Called once, on the event loop.
  init(
    url: WebSocketURL, configuration: WebSocketConfiguration,
    key: String = NIOWebSocketClientUpgrader.randomRequestKey(),
    completion: @escaping (Result<WebSocketChannel, WebSocketError>) -> Void
  ) {
    self.url = url
    self.configuration = configuration
    self.completion = completion
    // Only its headers and its check are used: a relay must not get the frame codec that it adds.
    upgrader = NIOWebSocketClientUpgrader(requestKey: key) { channel, _ in
      channel.eventLoop.makeSucceededVoidFuture()
    }
  }

  /// Adds this handler and the HTTP codec to a channel that is not yet active.
  func install(in pipeline: ChannelPipeline.SynchronousOperations) throws {
    httpHandlers = [
      HTTPRequestEncoder(),
      ByteToMessageHandler(HTTPResponseDecoder(informationalResponseStrategy: .forward)),
      ResponseObserver { [weak self] in self?.receive($0) },
    ]
    try pipeline.addHandler(self)
    for handler in httpHandlers { try pipeline.addHandler(handler) }
  }

  func channelActive(context: ChannelHandlerContext) {
    context.fireChannelActive()
    guard case .idle = state else { return }
    state = .awaitingResponse
    var headers: HTTPHeaders = ["Upgrade": "websocket", "Connection": "Upgrade"]
    if !configuration.headers.contains(name: "host") {
      headers.add(name: "Host", value: url.authority)
    }
    upgrader.addCustom(upgradeRequestHeaders: &headers)
    if !configuration.subprotocols.isEmpty {
      headers.add(
        name: "Sec-WebSocket-Protocol", value: configuration.subprotocols.joined(separator: ", "))
    }
    headers.add(contentsOf: configuration.headers)
    let head = HTTPRequestHead(version: .http1_1, method: .GET, uri: url.target, headers: headers)
    context.channel.write(HTTPClientRequestPart.head(head), promise: nil)
    context.channel.writeAndFlush(HTTPClientRequestPart.end(nil), promise: nil)
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    unread.writeImmutableBuffer(unwrapInboundIn(data))
    while outcome == nil, let line = nextLine() {
      if case .awaitingResponse = state { headBytes += line.readableBytes }
      if headBytes > configuration.maximumHeadBytes {
        outcome = malformed("the response head exceeds \(configuration.maximumHeadBytes) bytes")
      } else {
        context.fireChannelRead(wrapInboundOut(line))
      }
    }
    if let outcome { finish(outcome, context: context) }
  }

  func channelInactive(context: ChannelHandlerContext) {
    let closed = WebSocketError(
      .notConnected, address: url.description, "the connection closed during the handshake")
    // Closing the connection is one way to end a response body.
    finish(upgradeFailure ?? .failure(closed), context: context)
    context.fireChannelInactive()
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    finish(.failure(WebSocketError(error, url: url)), context: context)
    context.close(promise: nil)
  }

  func removeHandler(
    context: ChannelHandlerContext, removalToken: ChannelHandlerContext.RemovalToken
  ) {
    if unread.readableBytes > 0 { context.fireChannelRead(wrapInboundOut(unread)) }
    context.leavePipeline(removalToken: removalToken)
  }

  /// Reads up to and including the next line feed, so that the decoder never sees a frame.
  private func nextLine() -> ByteBuffer? {
    let bytes = unread.readableBytesView
    guard !bytes.isEmpty else { return nil }
    let end = bytes.firstIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? bytes.endIndex
    defer { if unread.readableBytes == 0 { unread = ByteBuffer() } }
    return unread.readSlice(length: end - bytes.startIndex)
  }

  private func receive(_ part: Result<HTTPClientResponsePart, any Error>) {
    guard outcome == nil else { return }
    switch (state, part) {
    case (.awaitingResponse, .success(.head(let head))): receive(head: head)
    case (.readingErrorBody(let head, var body), .success(.body(let bytes))):
      body.writeImmutableBuffer(bytes)
      state = .readingErrorBody(head, body)
      if body.readableBytes >= configuration.maximumErrorBodyBytes { outcome = upgradeFailure }
    default: outcome = upgradeFailure ?? malformed("the handshake response is not HTTP/1.1")
    }
  }

  private func receive(head: HTTPResponseHead) {
    headBytes = 0
    if head.version != .http1_1 || head.status.code < 100 {
      outcome = malformed("the handshake response is not HTTP/1.1")
    } else if head.status == .switchingProtocols {
      outcome = violation(in: head).map(malformed) ?? .success(head)
    } else if head.status.code >= 200 {
      state = .readingErrorBody(head, ByteBuffer())
    } else if informationalResponses < Self.maximumInformationalResponses {
      informationalResponses += 1
    } else {
      outcome = malformed("the server sent too many informational responses")
    }
  }

  /// Returns why a 101 response is invalid, or nil if it is valid.
  private func violation(in head: HTTPResponseHead) -> String? {
    let headers = head.headers
    guard headers.lists("websocket", in: "upgrade"), headers.lists("upgrade", in: "connection")
    else { return "the server switched to another protocol" }
    guard upgrader.shouldAllowUpgrade(upgradeResponse: head) else {
      return "Sec-WebSocket-Accept does not match the request"
    }
    guard headers["sec-websocket-extensions"].isEmpty else {
      return "the server selected an extension that was not offered"
    }
    let selected = headers["sec-websocket-protocol"]
    guard selected.count <= 1, selected.allSatisfy(configuration.subprotocols.contains) else {
      return "the server selected a subprotocol that was not offered"
    }
    return nil
  }

  /// The failure for an error response, with the body received so far. Nil if there is none.
  private var upgradeFailure: Result<HTTPResponseHead, WebSocketError>? {
    guard case .readingErrorBody(let head, let body) = state else { return nil }
    let bytes = body.readableBytesView.prefix(configuration.maximumErrorBodyBytes)
    let response = WebSocketError.ErrorResponse(
      status: Int(head.status.code), headers: head.headers,
      body: String(decoding: bytes, as: UTF8.self))
    return .failure(WebSocketError(response, address: url.description))
  }

  private func malformed(_ message: String) -> Result<HTTPResponseHead, WebSocketError> {
    .failure(WebSocketError(.malformed, address: url.description, message))
  }

  private func finish(
    _ result: Result<HTTPResponseHead, WebSocketError>, context: ChannelHandlerContext
  ) {
    guard let completion = completion.take() else { return }
    (state, outcome) = (.finished, result)
    switch result {
    case .failure(let error):
      completion(.failure(error))
      context.close(promise: nil)
    case .success(let head):
      // From here on, the channel's next owner decides when to read.
      try? context.channel.syncOptions?.setOption(.autoRead, value: false)
      for handler in httpHandlers {
        context.pipeline.syncOperations.removeHandler(handler, promise: nil)
      }
      let subprotocol = head.headers.first(name: "sec-websocket-protocol")
      completion(
        .success(
          WebSocketChannel(channel: context.channel, subprotocol: subprotocol, handshake: self)))
    }
  }
}

/// Passes the output of the HTTP decoder to a closure.
private final class ResponseObserver: ChannelInboundHandler, RemovableChannelHandler {
  typealias InboundIn = HTTPClientResponsePart

  private let receive: (Result<HTTPClientResponsePart, any Error>) -> Void

  init(_ receive: @escaping (Result<HTTPClientResponsePart, any Error>) -> Void) {
    self.receive = receive
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    receive(.success(unwrapInboundIn(data)))
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) { receive(.failure(error)) }
}
