import NIOCore
import NIOHTTP1

/// What a server says when it refuses a handshake, up to a limit (RFC 9112, section 6.3).
struct RefusalBody: Sendable {
  private enum Framing: Sendable {
    case length(Int)
    case chunked
    /// To the end of the connection.
    case toTheEnd
  }

  private let framing: Framing
  private let limit: Int

  init(_ status: Int, _ headers: HTTPHeaders, limit: Int) {
    self.limit = limit
    if status == 204 || status == 304 {
      framing = .length(0)
    } else if headers[canonicalForm: "transfer-encoding"].last?.lowercased() == "chunked" {
      framing = .chunked
    } else if let length = headers.first(name: "content-length").flatMap({ Int($0) }) {
      framing = .length(max(length, 0))
    } else {
      framing = .toTheEnd
    }
  }

  /// The body, or the beginning of a long one; nil while more is needed.
  ///
  /// - Parameter bytes: all that came behind the head.
  func read(_ bytes: ByteBuffer, isEnd: Bool) -> String? {
    switch framing {
    case .chunked: return readChunks(bytes, isEnd: isEnd)
    case .length(let length):
      guard isEnd || bytes.readableBytes >= min(length, limit) else { return nil }
      return text(bytes, length)
    case .toTheEnd:
      guard isEnd || bytes.readableBytes >= limit else { return nil }
      return text(bytes, limit)
    }
  }

  private func readChunks(_ bytes: ByteBuffer, isEnd: Bool) -> String? {
    var rest = bytes
    var body = ByteBuffer()
    while body.readableBytes < limit {
      let line = rest.readableBytesView.prefix(64)
      guard let end = line.firstRange(of: "\r\n".utf8) else {
        // No size is so long: this is no chunk.
        return isEnd || line.count == 64 ? text(body, limit) : nil
      }
      let digits = line[..<end.lowerBound].prefix { $0 != UInt8(ascii: ";") }
      guard let size = Int(String(decoding: digits, as: UTF8.self), radix: 16), size > 0 else {
        return text(body, limit)
      }
      rest.moveReaderIndex(to: end.upperBound)
      let count = min(size, limit - body.readableBytes)
      guard let part = rest.readSlice(length: min(count, rest.readableBytes)) else { break }
      body.writeImmutableBuffer(part)
      guard part.readableBytes == count else { return isEnd ? text(body, limit) : nil }
      guard count == size else { break }
      // The line's end behind the chunk.
      guard rest.readSlice(length: 2) != nil else { return isEnd ? text(body, limit) : nil }
    }
    return text(body, limit)
  }

  private func text(_ bytes: ByteBuffer, _ length: Int) -> String {
    let count = min(bytes.readableBytes, min(length, limit))
    return String(decoding: bytes.readableBytesView.prefix(count), as: UTF8.self)
  }
}
