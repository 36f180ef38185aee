import NIOCore
import NIOHTTP1

/// The request parts (head, body chunks, end) that the HTTP server has parsed on one connection,
/// and that the task which responds has not consumed yet.
struct RequestBuffer {
  /// Consecutive body chunks are coalesced up to this size.
  private static let coalescedBytes = 4096

  private var parts = CircularBuffer<HTTPServerRequestPart>(initialCapacity: 4)
  private var endCount = 0
  private(set) var headCount = 0
  private(set) var bodyBytes = 0

  var isEmpty: Bool { parts.isEmpty }
  var containsRequestEnd: Bool { endCount > 0 }

  mutating func append(_ part: HTTPServerRequestPart) {
    switch part {
    case .head:
      headCount += 1
      parts.append(part)
    case .body(let chunk):
      bodyBytes += chunk.readableBytes
      parts.append(.body(coalescingWithLastChunk(chunk)))
    case .end:
      endCount += 1
      parts.append(.end(nil))
    }
  }

  mutating func popFirst() -> HTTPServerRequestPart? {
    let part = parts.popFirst()
    switch part {
    case .head: headCount -= 1
    case .body(let chunk): bodyBytes -= chunk.readableBytes
    case .end: endCount -= 1
    case nil: break
    }
    return part
  }

  mutating func removeAll() {
    parts.removeAll()
    (headCount, bodyBytes, endCount) = (0, 0, 0)
  }

  /// Removes the last chunk and joins it with `chunk`, if both are small. Otherwise a client that
  /// sends one-byte chunks would use far more memory than `bodyBytes` shows.
  private mutating func coalescingWithLastChunk(_ chunk: ByteBuffer) -> ByteBuffer {
    guard case .body(var last)? = parts.last,
      last.readableBytes + chunk.readableBytes <= Self.coalescedBytes
    else { return chunk }
    parts.removeLast()
    // Only a buffer from an earlier call has spare capacity; the parser's chunks are slices.
    if last.capacity != Self.coalescedBytes || last.writableBytes < chunk.readableBytes {
      var copy = ByteBufferAllocator().buffer(capacity: Self.coalescedBytes)
      copy.writeBuffer(&last)
      last = copy
    }
    last.writeImmutableBuffer(chunk)
    return last
  }
}
