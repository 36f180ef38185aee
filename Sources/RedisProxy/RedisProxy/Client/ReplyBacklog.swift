import NIOCore
import Synchronization

/// Replies that a client has not read yet and that its socket has no room for.
///
/// The bytes are copied into chunks of one size, so ``count`` is close to the memory in use.
final class ReplyBacklog {
  /// The number of bytes that are buffered for all clients.
  final class Total: Sendable {
    private let bytes = Atomic(0)

    var count: Int { bytes.load(ordering: .relaxed) }

    func add(_ count: Int) { bytes.add(count, ordering: .relaxed) }
  }

  private static let chunkSize = 64 << 10

  private let total: Total
  private var chunks = CircularBuffer<ByteBuffer>()
  /// The number of bytes held.
  private(set) var count = 0 {
    didSet { total.add(count - oldValue) }
  }

  init(total: Total) { self.total = total }

  deinit { total.add(-count) }

  func append(_ bytes: ByteBuffer) {
    var rest = bytes
    count += rest.readableBytes
    while rest.readableBytes > 0 {
      let hasRoom = (chunks.last?.writableBytes ?? 0) > 0
      var tail =
        hasRoom ? chunks.removeLast() : ByteBufferAllocator().buffer(capacity: Self.chunkSize)
      let length = min(rest.readableBytes, tail.writableBytes)
      if let part = rest.readSlice(length: length) { tail.writeImmutableBuffer(part) }
      chunks.append(tail)
    }
  }

  /// Removes and returns the oldest chunk, or nil if the backlog is empty.
  func next() -> ByteBuffer? {
    guard let chunk = chunks.popFirst() else { return nil }
    count -= chunk.readableBytes
    return chunk
  }
}
