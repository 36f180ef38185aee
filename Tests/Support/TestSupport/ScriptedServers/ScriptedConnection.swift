package import NIOCore

/// A connection whose server's side a test plays. Belongs to the script's task.
package final class ScriptedConnection {
  package struct Ended: Error {}

  package let channel: any Channel
  private var inbound: NIOAsyncChannelInboundStream<ByteBuffer>.AsyncIterator
  private let outbound: NIOAsyncChannelOutboundWriter<ByteBuffer>
  var received = ByteBuffer()

  init(
    _ channel: any Channel, _ inbound: NIOAsyncChannelInboundStream<ByteBuffer>.AsyncIterator,
    _ outbound: NIOAsyncChannelOutboundWriter<ByteBuffer>
  ) {
    self.channel = channel
    self.inbound = inbound
    self.outbound = outbound
  }

  /// Sends bytes; returns when the socket has room for more.
  package func write(_ bytes: ByteBuffer) async throws { try await outbound.write(bytes) }

  package func write(_ text: String) async throws { try await write(ByteBuffer(string: text)) }

  /// Receives more; false at the end.
  package func readMore() async throws -> Bool {
    guard var part = try await inbound.next(isolation: nil) else { return false }
    received.writeBuffer(&part)
    return true
  }

  /// The lines up to an empty one.
  package func readHead() async throws -> String {
    while true {
      let text = String(buffer: received)
      if let end = text.firstRange(of: "\r\n\r\n") {
        received.moveReaderIndex(forwardBy: text[..<end.upperBound].utf8.count)
        return String(text[..<end.lowerBound])
      }
      guard try await readMore() else { throw Ended() }
    }
  }

  /// The next bytes.
  package func readBytes(_ count: Int) async throws -> ByteBuffer {
    while true {
      if let bytes = received.readSlice(length: count) { return bytes }
      guard try await readMore() else { throw Ended() }
    }
  }

  /// Waits until the other side ends the connection, and drops what it sends until then.
  package func waitForEnd() async throws {
    while try await readMore() { received.clear() }
  }
}
