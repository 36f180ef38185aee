import Glibc
import NIOCore
import NIOSSL
import Synchronization
import TestSupport

/// A local server that runs a byte-level script on each connection.
final class ScriptedServer: Sendable {
  typealias Script = @Sendable (ScriptedConnection) async throws -> Void

  let port: Int
  private let listener: any Channel
  private let accepted = Mutex(0)

  /// The number of connections accepted so far.
  var connectionCount: Int { accepted.withLock { $0 } }

  private init(_ listener: any Channel) {
    self.listener = listener
    port = listener.localAddress?.port ?? 0
  }

  func stopListening() async throws { try await listener.close() }

  /// Runs `body` with a server that runs `script` on each connection, and closes it then.
  static func with<Result: Sendable>(
    tls: NIOSSLContext? = nil, _ script: @escaping Script,
    _ body: (ScriptedServer) async throws -> Result
  ) async throws -> Result {
    let listener = try await ConnectionListener { channel in
      guard let tls else { return }
      try channel.pipeline.syncOperations.addHandler(NIOSSLServerHandler(context: tls))
    }
    let server = ScriptedServer(listener.channel)
    // Read ahead very little, so that clients notice a script that does not read.
    return try await listener.run(
      configuration: .init(
        backPressureStrategy: .init(lowWatermark: 1, highWatermark: 2),
        isOutboundHalfClosureEnabled: false)
    ) { connection, number in
      server.accepted.withLock { $0 += 1 }
      await run(script, on: connection, number)
    } _: {
      try await body(server)
    }
  }

  private static func run(
    _ script: Script, on connection: NIOAsyncChannel<ByteBuffer, ByteBuffer>, _ number: Int
  ) async {
    // Client disconnects are expected in these tests.
    try? await connection.executeThenClose { inbound, _ in
      try await script(
        ScriptedConnection(number, inbound.makeAsyncIterator(), connection.channel))
    }
  }
}

/// The server's side of one connection, used only by its script.
final class ScriptedConnection {
  /// The connection's number, starting at 1.
  let number: Int
  private var inbound: NIOAsyncChannelInboundStream<ByteBuffer>.AsyncIterator
  let channel: any Channel
  private var received = ByteBuffer()

  init(
    _ number: Int, _ inbound: NIOAsyncChannelInboundStream<ByteBuffer>.AsyncIterator,
    _ channel: any Channel
  ) {
    self.number = number
    self.inbound = inbound
    self.channel = channel
  }

  /// Returns the next head including its empty line, or `nil` if the client has disconnected.
  func head() async throws -> String? {
    while true {
      let text = String(buffer: received)
      if let end = text.range(of: "\r\n\r\n") {
        let head = String(text[..<end.upperBound])
        received.moveReaderIndex(forwardBy: head.utf8.count)
        return head
      }
      guard var more = try await inbound.next(isolation: #isolation) else { return nil }
      received.writeBuffer(&more)
    }
  }

  /// Returns the next bytes, or `nil` if the client disconnects first.
  func bytes(_ count: Int) async throws -> String? {
    while received.readableBytes < count {
      guard var more = try await inbound.next(isolation: #isolation) else { return nil }
      received.writeBuffer(&more)
    }
    return received.readString(length: count)
  }

  /// Returns when the client has closed the connection.
  func waitForEnd() async throws { while try await inbound.next(isolation: #isolation) != nil {} }

  /// Returns when the bytes are written to the socket.
  func send(_ text: String) async throws { try await send(ByteBuffer(string: text)) }
  func send(_ bytes: ByteBuffer) async throws { try await channel.writeAndFlush(bytes).get() }

  /// Closes cleanly. With TLS, it returns when the client has closed too.
  func close() async throws { try await channel.close() }

  /// Sends FIN without TLS's `close_notify`.
  func cut() async throws {
    let channel = channel
    try await channel.eventLoop.submit {
      try channel.pipeline.syncOperations.context(handlerType: NIOSSLServerHandler.self)
        .close(promise: nil)
    }.get()
  }

  /// Resets the connection.
  func reset() async throws {
    let lingering = linger(l_onoff: 1, l_linger: 0)
    try await (channel as? any SocketOptionProvider)?.setSoLinger(lingering).get()
    try await channel.close()
  }
}

extension String {
  fileprivate func range(of text: String) -> Range<String.Index>? {
    let pattern = Array(text.utf8)
    var index = utf8.startIndex
    while let end = utf8.index(index, offsetBy: pattern.count, limitedBy: utf8.endIndex) {
      if utf8[index..<end].elementsEqual(pattern) { return index..<end }
      index = utf8.index(after: index)
    }
    return nil
  }
}
