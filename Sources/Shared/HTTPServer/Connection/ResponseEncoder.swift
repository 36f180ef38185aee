import Core
import NIOCore
import NIOHTTP1

/// Serializes the responses of one connection, one at a time (RFC 9112, sections 6 and 7).
///
/// The head is held back until the first chunk or the end, so that a small response takes one write.
struct ResponseEncoder {
  /// The buffers to write, in order.
  enum Output {
    case none
    case one(ByteBuffer)
    case two(ByteBuffer, ByteBuffer)
  }

  private enum Framing {
    case contentLength(remaining: Int)
    case chunked
    /// The end of the connection ends the body (HTTP/1.0).
    case closeDelimited
    /// Chunks are discarded: the response to a HEAD request, a 204 or a 304.
    case noBody
  }

  /// A chunk up to this size is copied into the buffer of the bytes that precede it.
  private static let coalescedBytes = 16 * 1024

  private var framing = Framing.noBody
  /// The head, and possibly the whole body, while it has not been handed to the channel.
  private var heldBytes: ByteBuffer?
  private var cachedDate: (second: Int64, text: String) = (.min, "")

  var isHoldingHead: Bool { heldBytes != nil }

  /// Starts a response.
  ///
  /// - Parameters:
  ///   - length: The length of the body, or `nil` if it is unknown.
  ///   - closesConnection: Whether this is the last response. Set if the framing requires that.
  mutating func begin(
    _ head: HTTPServerResponseHead, length: Int?, method: HTTPMethod, version: HTTPVersion,
    closesConnection: inout Bool
  ) {
    var head = head
    if head.status == .noContent || head.status == .notModified {
      framing = .noBody
    } else if let length {
      head.add("content-length", length)
      framing = .contentLength(remaining: length)
    } else if version == .http1_1 {
      head.add("transfer-encoding", "chunked")
      framing = .chunked
    } else {
      closesConnection = true
      framing = .closeDelimited
    }
    if method == .HEAD { framing = .noBody }
    if closesConnection {
      head.add("connection", "close")
    } else if version != .http1_1 {
      head.add("connection", "keep-alive")
    }
    head.add("date", currentDate())
    let isCoalesced = length ?? 0 <= Self.coalescedBytes
    heldBytes = head.serialized(bodyBytes: isCoalesced ? length ?? 0 : 0)
  }

  /// Frames a chunk of the body.
  ///
  /// - Returns: `nil` if the chunk exceeds the declared length.
  mutating func encode(_ chunk: ByteBuffer) -> Output? {
    let count = chunk.readableBytes
    if count == 0 { return Output.none }
    switch framing {
    case .noBody: return Output.none
    case .contentLength(let remaining):
      guard count <= remaining else { return nil }
      framing = .contentLength(remaining: remaining - count)
      return output(chunk, completesBody: count == remaining)
    case .closeDelimited: return output(chunk, completesBody: false)
    case .chunked:
      let isCopied = count <= Self.coalescedBytes
      var bytes =
        heldBytes.take() ?? ByteBufferAllocator().buffer(capacity: isCopied ? count + 16 : 16)
      bytes.writeChunkSize(count)
      guard isCopied else {
        var chunk = chunk
        chunk.writeStaticString("\r\n")
        return .two(bytes, chunk)
      }
      bytes.writeImmutableBuffer(chunk)
      bytes.writeStaticString("\r\n")
      return .one(bytes)
    }
  }

  /// Whether fewer bytes were written than the head declared.
  var isBodyIncomplete: Bool {
    if case .contentLength(let remaining) = framing { remaining > 0 } else { false }
  }

  /// Ends the response and returns the bytes that remain to be written.
  mutating func finish() -> ByteBuffer? {
    guard case .chunked = framing else { return heldBytes.take() }
    var bytes = heldBytes.take() ?? ByteBuffer()
    bytes.writeStaticString("0\r\n\r\n")
    return bytes
  }

  /// Returns a complete plain-text error response that closes the connection.
  mutating func errorResponse(
    _ status: HTTPResponseStatus, message: String? = nil, allowedMethods: String?,
    includesBody: Bool
  ) -> ByteBuffer {
    let body = (message ?? status.reasonPhrase) + "\n"
    var head = HTTPServerResponseHead(status)
    head.add("content-type", "text/plain; charset=utf-8")
    head.add("content-length", body.utf8.count)
    if status == .methodNotAllowed, let allowedMethods { head.add("allow", allowedMethods) }
    head.add("connection", "close")
    head.add("date", currentDate())
    var bytes = head.serialized()
    if includesBody { bytes.writeString(body) }
    return bytes
  }

  private mutating func output(_ chunk: ByteBuffer, completesBody: Bool) -> Output {
    guard var prefix = heldBytes.take() else { return .one(chunk) }
    guard chunk.readableBytes <= Self.coalescedBytes else { return .two(prefix, chunk) }
    prefix.writeImmutableBuffer(chunk)
    guard completesBody else { return .one(prefix) }
    heldBytes = prefix
    return .none
  }

  private mutating func currentDate() -> String {
    let second = Int64(SystemTime().unixSeconds)
    if cachedDate.second != second { cachedDate = (second, HTTPDate.text(second)) }
    return cachedDate.text
  }
}

extension ByteBuffer {
  /// Writes the line that begins a chunk. It avoids a `String`, because streams have many chunks.
  fileprivate mutating func writeChunkSize(_ size: Int) {
    let digits = (Int.bitWidth - size.leadingZeroBitCount + 3) / 4
    writeWithUnsafeMutableBytes(minimumWritableBytes: digits + 2) { line in
      for index in 0..<digits {
        let digit = UInt8(size >> (4 * (digits - 1 - index)) & 15)
        line[index] = digit + (digit < 10 ? UInt8(ascii: "0") : UInt8(ascii: "a") - 10)
      }
      (line[digits], line[digits + 1]) = (UInt8(ascii: "\r"), UInt8(ascii: "\n"))
      return digits + 2
    }
  }
}
