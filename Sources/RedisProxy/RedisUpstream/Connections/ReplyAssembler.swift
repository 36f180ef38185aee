import NIOCore
import Redis
import RedisCommands

/// Cuts the bytes that a server sends into whole replies, without parsing them.
struct ReplyAssembler {
  private let limit: Int
  private var framer = ReplyFramer()
  /// The start of the current reply; nil once it has exceeded the limit.
  private var partial: ByteBuffer? = ByteBuffer()

  /// - Parameter limit: The size in bytes above which a reply is replaced by an error.
  init(limit: Int) { self.limit = limit }

  /// Returns the replies that end in `received`. Those that also begin in it share its storage.
  mutating func append(_ received: ByteBuffer) throws(RESPScanError) -> [ByteBuffer] {
    let buffer = framer.prependPartialLine(to: received)
    let bytes = buffer.readableBytesUInt8Span
    var replies: [ByteBuffer] = []
    var start = 0
    while start < bytes.count {
      let (end, isComplete) = try framer.scan(bytes, from: start)
      guard end > start else {
        framer.keepPartialLine(buffer.slice(offsets: start..<bytes.count))
        break
      }
      let piece = buffer.slice(offsets: start..<end)
      if isComplete, partial?.readableBytes == 0, piece.readableBytes <= limit {
        replies.append(piece)
      } else {
        add(piece)
        if isComplete { replies.append(takeReply()) }
      }
      start = end
    }
    return replies
  }

  private mutating func add(_ piece: ByteBuffer) {
    if let count = partial?.readableBytes, count + piece.readableBytes > limit { partial = nil }
    partial?.writeImmutableBuffer(piece)
  }

  private mutating func takeReply() -> ByteBuffer {
    exchange(&partial, with: ByteBuffer())
      ?? ByteBuffer(error: "ERR redis-proxy: the reply is larger than --max-reply-buffer-bytes")
  }
}
