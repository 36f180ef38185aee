import LocalServers
import NIOCore
import NIOPosix
import NIOSSL
import TestSupport
import WebSocket

extension WebSocketConfiguration {
  /// A configuration whose timeout fires only if a test shortens it.
  static var longTimeout: WebSocketConfiguration {
    var configuration = WebSocketConfiguration()
    configuration.connectTimeout = .seconds(3600)
    return configuration
  }

  /// Returns a configuration that trusts only the CA of these certificates.
  static func trusting(_ certificates: TestCertificates) throws -> WebSocketConfiguration {
    var tls = TLSConfiguration.makeClientConfiguration()
    tls.trustRoots = .certificates(try NIOSSLCertificate.fromPEMFile(certificates.authorityPath))
    var configuration = longTimeout
    configuration.tls = try NIOSSLContext(configuration: tls)
    return configuration
  }
}

func openChannel(
  to url: WebSocketURL, _ configuration: WebSocketConfiguration = .longTimeout
) async throws -> WebSocketChannel {
  try await WebSocketChannel.open(
    to: url, configuration: configuration, on: MultiThreadedEventLoopGroup.singleton.next())
}

/// Runs `body` with a channel to a server that does what `script` says.
func withChannel(
  _ configuration: WebSocketConfiguration = .longTimeout,
  script: @escaping @Sendable (ScriptedConnection) async throws -> Void,
  _ body: @escaping @Sendable (WebSocketChannel) async throws -> Void
) async throws {
  try await withDeadline(.seconds(120), "the test ends") {
    try await withScriptedServer(script) { port in
      let opened = try await openChannel(
        to: WebSocketURL(host: "127.0.0.1", port: port), configuration)
      defer { opened.close() }
      try await body(opened)
    }
  }
}

/// Accepts the handshake, writes "hello", and closes the connection once the client has written.
@Sendable func greet(_ peer: ScriptedConnection) async throws {
  try await peer.acceptWebSocket()
  try await peer.write("hello")
  _ = try await peer.readSome()
}

/// Writes to the server, and returns all that it sends from the handshake until it closes.
func readAll(from opened: WebSocketChannel) async throws -> String {
  let all = try await opened.channel.eventLoop.submit {
    let all = opened.channel.eventLoop.makePromise(of: ByteBuffer.self)
    try opened.handOver(to: Collector(all))
    return all.futureResult
  }.get()
  try await opened.channel.setOption(.autoRead, value: true).get()
  try await opened.channel.writeAndFlush(ByteBuffer(string: "enough"))
  return String(buffer: try await all.get())
}

/// Collects all bytes until the connection ends.
private final class Collector: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  private var bytes = ByteBuffer()
  private let all: EventLoopPromise<ByteBuffer>

  init(_ all: EventLoopPromise<ByteBuffer>) { self.all = all }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    bytes.writeImmutableBuffer(unwrapInboundIn(data))
  }

  func channelInactive(context: ChannelHandlerContext) { all.succeed(bytes) }
}

/// Returns the `WebSocketError` that `body` throws, if any.
func webSocketError(_ body: () async throws -> Void) async -> WebSocketError? {
  do {
    try await body()
    return nil
  } catch {
    return error as? WebSocketError
  }
}
