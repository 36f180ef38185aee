import NIOCore
import NIOWebSocket
import WebSocket

/// The WebSocket connection of a ``CDPClient``, with NIOWebSocket's frame codec.
///
/// It closes when ``run(_:)`` ends, and when it is deallocated.
final class CDPSocket: Sendable {
  private typealias Frames = NIOAsyncChannel<WebSocketFrame, WebSocketFrame>

  /// Chromium does not fragment messages, but a proxy may. This allows 256 MiB in pieces of 1 KiB.
  private static let maximumFragments = 1 << 18

  private let upgraded: WebSocketChannel
  private let configuration: CDPConfiguration

  /// Takes ownership of a channel.
  ///
  /// - Throws: `ChannelError` if the connection has already ended.
  init(_ upgraded: WebSocketChannel, configuration: CDPConfiguration) async throws {
    self.upgraded = upgraded
    self.configuration = configuration
    let channel = upgraded.channel
    try await channel.eventLoop.submit {
      try channel.pipeline.syncOperations.addHandler(WebSocketFrameEncoder())
    }.get()
  }

  deinit { upgraded.close() }

  var eventLoop: any EventLoop { upgraded.channel.eventLoop }

  /// Queues a text message. If it cannot be written in time, the connection ends.
  func send(_ text: [UInt8]) {
    let channel = upgraded.channel
    let timeout = configuration.sendTimeout
    let timer = eventLoop.scheduleTask(in: TimeAmount(timeout)) {
      channel.pipeline.fireErrorCaught(
        CDPError(.closed(code: nil), "the browser did not read a command within \(timeout)"))
      channel.close(promise: nil)
    }
    let written = eventLoop.makePromise(of: Void.self)
    written.futureResult.whenComplete { _ in timer.cancel() }
    channel.writeAndFlush(Self.frame(.text, ByteBuffer(bytes: text)), promise: written)
  }

  /// Receives messages until the connection ends or the task is cancelled. Call this once.
  ///
  /// - Parameter receive: Called with each message. An error ends the connection.
  /// - Returns: Why the connection ended.
  func run(_ receive: @escaping @Sendable (ByteBuffer) throws -> Void) async -> CDPError {
    do {
      let frames = try await eventLoop.submit { try self.startReading() }.get()
      return try await frames.executeThenClose { inbound, outbound in
        do {
          for try await frame in inbound {
            switch frame.opcode {
            case .text, .binary: try receive(frame.unmaskedData)
            // If the connection has ended, the frames that follow may still say why.
            case .ping: try? await outbound.write(Self.frame(.pong, frame.unmaskedData))
            case .pong: break
            case .connectionClose: return self.confirmClose(frame.unmaskedData)
            default: return self.reject(.protocolError("a frame has an unknown opcode"))
            }
          }
          return CDPError(.closed(code: nil), "the connection to the browser has ended")
        } catch {
          guard let violation = self.violation(in: error) else { throw error }
          return self.reject(violation)
        }
      }
    } catch let error as CDPError {
      return error
    } catch {
      return CDPError(.closed(code: nil), "the connection to the browser has ended", cause: error)
    }
  }

  /// Adds the inbound handlers. Must be called on the event loop.
  private func startReading() throws -> Frames {
    let channel = upgraded.channel
    // This is checked first, because an `NIOAsyncChannel` must not be dropped unused.
    guard channel.isActive else { throw ChannelError.ioOnClosedChannel }
    // Messages can be large, so reading pauses as soon as two are waiting.
    let frames = try Frames(
      wrappingChannelSynchronously: channel,
      configuration: .init(backPressureStrategy: .init(lowWatermark: 1, highWatermark: 2)))
    let limit = configuration.maximumMessageBytes
    try upgraded.handOver(
      to: IdleStateHandler(readTimeout: TimeAmount(configuration.keepAliveInterval)),
      KeepAliveHandler(),
      ByteToMessageHandler(WebSocketFrameDecoder(maxFrameSize: limit)),
      NIOWebSocketFrameAggregator(
        minNonFinalFragmentSize: 0, maxAccumulatedFrameCount: Self.maximumFragments,
        maxAccumulatedFrameSize: limit))
    // This delivers the frames that arrived together with the handshake.
    channel.pipeline.fireChannelReadComplete()
    try? channel.syncOptions?.setOption(.autoRead, value: true)
    return frames
  }

  /// Echoes the code of the browser's close frame (RFC 6455, section 5.5.1).
  private func confirmClose(_ payload: ByteBuffer) -> CDPError {
    var reason = payload
    let code = reason.readInteger(as: UInt16.self)
    sendClose(code)
    var status = code.map { "code \($0)" } ?? "no code"
    if reason.readableBytes > 0 { status += ", \"\(String(buffer: reason))\"" }
    return CDPError(.closed(code: code), "the browser closed the connection: \(status)")
  }

  /// Returns the protocol violation that an error of NIOWebSocket stands for, or nil for any other
  /// error.
  private func violation(in error: any Error) -> WebSocketProtocolError? {
    switch error {
    case NIOWebSocketError.invalidFrameLength, NIOWebSocketFrameAggregator.Error.tooManyFragments,
      NIOWebSocketFrameAggregator.Error.accumulatedFrameSizeIsTooLarge:
      return .tooLarge(configuration.maximumMessageBytes)
    case is NIOWebSocketError, is NIOWebSocketFrameAggregator.Error:
      return .protocolError("a frame is invalid: \(error)")
    default: return nil
    }
  }

  /// Tells the browser why the connection ends.
  private func reject(_ violation: WebSocketProtocolError) -> CDPError {
    sendClose(violation.closeCode)
    return CDPError(.malformed, "the connection to the browser has ended", cause: violation)
  }

  private func sendClose(_ code: UInt16?) {
    let payload = code.map { ByteBuffer(integer: $0) } ?? ByteBuffer()
    upgraded.channel.writeAndFlush(Self.frame(.connectionClose, payload), promise: nil)
  }

  private static func frame(
    _ opcode: NIOWebSocket.WebSocketOpcode, _ payload: ByteBuffer
  ) -> WebSocketFrame {
    WebSocketFrame(fin: true, opcode: opcode, maskKey: .random(), data: payload)
  }
}
