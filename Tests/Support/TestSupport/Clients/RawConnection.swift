package import Core
import Glibc
import LocalServers
package import NIOCore
package import NIOPosix

/// A client's connection on which the test controls every read and write.
///
/// It stays open for writing after the server has closed its side. Each wait fails after two
/// minutes.
package struct RawConnection: Sendable {
  package struct Received: Sendable {
    /// The first bytes that ``read(_:)`` has not taken.
    package var bytes: [UInt8] = []
    /// The number of all bytes, including those that were not kept.
    package var count = 0
    package var isEnded = false
    package var isReset = false

    fileprivate var text: String { String(decoding: bytes, as: UTF8.self) }
  }

  package let received: Observed<Received>
  private let channel: any Channel

  /// Connects to a port of 127.0.0.1.
  ///
  /// - Parameters:
  ///   - isReading: If false, nothing is read before ``readOnce()`` or ``resumeReading()``.
  ///   - limit: The number of received bytes to keep. Further ones are only counted.
  package init(port: Int, isReading: Bool = true, keeping limit: Int = 4096) async throws {
    try await self.init(keeping: limit) {
      $0.channelOption(.autoRead, value: isReading).connect(host: "127.0.0.1", port: port)
    }
  }

  /// Connects in any other way.
  package init(
    keeping limit: Int = 4096, connect: (ClientBootstrap) throws -> EventLoopFuture<any Channel>
  ) async throws {
    let received = Observed(Received())
    let bootstrap = ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
      .channelOption(.allowRemoteHalfClosure, value: true)
      .channelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try channel.pipeline.syncOperations.addHandler(Receiver(received, limit: limit))
        }
      }
    self.received = received
    channel = try await connect(bootstrap).get()
  }

  /// Returns when the bytes are written to the socket.
  package func write(_ bytes: [UInt8]) async throws {
    try await channel.writeAndFlush(ByteBuffer(bytes: bytes)).get()
  }

  package func write(_ text: String) async throws { try await write(Array(text.utf8)) }

  package func closeWriting() async throws { try await channel.close(mode: .output).get() }

  /// Closes the connection, unless it is closed already.
  package func close() async { try? await channel.close() }

  package func reset() async throws { try await channel.reset() }

  /// Performs a single read from the socket.
  package func readOnce() { channel.read() }

  package func resumeReading() async throws {
    try await channel.setOption(.autoRead, value: true).get()
  }

  /// Takes `count` bytes, or fewer if the connection ends.
  package func read(_ count: Int) async throws -> [UInt8] {
    _ = try await wait("\(count) bytes arrive") { $0.bytes.count >= count }
    return received.update { state in
      defer { state.bytes.removeFirst(min(count, state.bytes.count)) }
      return Array(state.bytes.prefix(count))
    }
  }

  /// What has arrived so far.
  package var text: String { received.current.text }

  /// Waits until `part` has arrived, and returns all that has.
  ///
  /// - Throws: `LocalServersError` if the connection ends first.
  package func text(containing part: String) async throws -> String {
    let text = try await wait("\(part) arrives") { $0.text.contains(part) }.text
    guard text.contains(part) else { throw LocalServersError(.ended, "it was closed: \(text)") }
    return text
  }

  package func bytesUntilClosed() async throws -> [UInt8] {
    try await wait("the connection ends") { _ in false }.bytes
  }

  package func textUntilClosed() async throws -> String {
    String(decoding: try await bytesUntilClosed(), as: UTF8.self)
  }

  /// Waits until `condition` holds or the connection has ended.
  private func wait(
    _ expectation: String, until condition: @escaping @Sendable (Received) -> Bool
  ) async throws -> Received {
    try await withDeadline(.seconds(120), expectation) {
      try await received.first { $0.isEnded || condition($0) ? $0 : nil }
    }
  }
}

private final class Receiver: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer

  private let received: Observed<RawConnection.Received>
  private let limit: Int

  init(_ received: Observed<RawConnection.Received>, limit: Int) {
    self.received = received
    self.limit = limit
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let bytes = unwrapInboundIn(data)
    received.update { [limit] state in
      let room = min(limit - state.bytes.count, bytes.readableBytes)
      state.bytes += bytes.getBytes(at: bytes.readerIndex, length: room) ?? []
      state.count += bytes.readableBytes
    }
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    if case ChannelEvent.inputClosed = event { received.update { $0.isEnded = true } }
  }

  func channelInactive(context: ChannelHandlerContext) { received.update { $0.isEnded = true } }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    received.update { $0.isReset = true }
    context.close(promise: nil)
  }
}

extension Channel {
  /// Closes the connection with a TCP reset.
  func reset() async throws {
    try await (self as? any SocketOptionProvider)?
      .setSoLinger(linger(l_onoff: 1, l_linger: 0)).get()
    try await close().get()
  }
}
