import NIOCore
import NIOEmbedded
import NIOWebSocket

@testable import WebSocket

/// The relay forwards a prefix of its input, and the client's messages do not depend on the split.
enum WebSocketTarget {
  private static let limit = 150

  static func run(_ input: [UInt8]) throws -> Bool {
    for sender in [WebSocketSide.client, .server] {
      let forwarded = relay([input], sentBy: sender)
      try require(input.starts(with: forwarded), "frames are forwarded unchanged")
      try require(relay(input.pieces, sentBy: sender) == forwarded, "the relay ignores the split")
    }
    let messages = try receive([input])
    try require(try receive(input.pieces) == messages, "the client ignores the split")
    for message in messages {
      try require(message.bytes.readableBytes <= limit, "a message is within the limit")
      if case .text(let text) = message { try require(Array(buffer: text).isUTF8, "text is UTF-8") }
    }
    return !messages.isEmpty
  }

  /// Returns the bytes that are forwarded before the first error.
  private static func relay(_ pieces: [[UInt8]], sentBy sender: WebSocketSide) -> [UInt8] {
    var scanner = WebSocketFrameScanner(sentBy: sender, maximumMessageBytes: limit)
    var unread = ByteBuffer()
    var forwarded: [UInt8] = []
    do {
      for piece in pieces {
        unread.writeBytes(piece)
        while let chunk = try scanner.next(&unread) { forwarded += chunk.bytes.readableBytesView }
      }
    } catch {
      return forwarded
    }
    return forwarded
  }

  /// Returns the messages that a client receives before the first error.
  private static func receive(_ pieces: [[UInt8]]) throws -> [WebSocketMessage] {
    let channel = EmbeddedChannel(handlers: [
      WebSocketFrameValidator(maximumMessageBytes: limit),
      ByteToMessageHandler(WebSocketFrameDecoder(maxFrameSize: limit)),
    ])
    defer { _ = try? channel.finish() }
    for piece in pieces { _ = try? channel.writeInbound(ByteBuffer(bytes: piece)) }
    var assembler = MessageAssembler()
    var messages: [WebSocketMessage] = []
    while let frame = try channel.readInbound(as: WebSocketFrame.self) {
      guard !frame.opcode.isControlOpcode else { continue }
      do {
        if let message = try assembler.append(frame) { messages.append(message) }
      } catch {
        break
      }
    }
    return messages
  }
}
