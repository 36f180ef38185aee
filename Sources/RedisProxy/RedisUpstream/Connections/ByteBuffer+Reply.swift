package import NIOCore
package import Redis

/// A buffer that holds exactly one reply.
extension ByteBuffer {
  /// The size of a reply is limited while it is received.
  private static let replyLimits = RESPLimits(
    bulkLength: 1 << 30, lineLength: 64 << 10, depth: 32, elementsPerAggregate: 1 << 24,
    elementsPerReply: 1 << 24, replyLength: 1 << 31)

  package static let ok = ByteBuffer(reply: .simpleString("OK"))

  package init(reply: RESPValue, version: RESPVersion = .two) {
    self.init()
    writeRESP(reply, version: version)
  }

  package init(error: String) { self.init(reply: .simpleError(error)) }

  package var isError: Bool { getInteger(at: readerIndex) == UInt8(ascii: "-") }

  /// The code and the message of an error; nil for any other reply.
  package var errorText: String? {
    guard isError else { return nil }
    return getString(at: readerIndex + 1, length: readableBytes - 3)
  }

  /// The reply, or an error reply if it cannot be parsed.
  package var parsedReply: RESPValue {
    var parser = RESPParser(limits: Self.replyLimits)
    parser.append(self)
    return (try? parser.next()) ?? .simpleError("ERR redis-proxy: a node's reply cannot be parsed")
  }
}
