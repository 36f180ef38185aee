import NIOCore

/// Copies of the reads that a replica has not replied to, so that another server can run them.
struct InFlightReads {
  /// Bytes kept per connection. Reads beyond the limit are counted but cannot be retried.
  static let limit = 8 << 20

  private var bytes = ByteBuffer()
  /// Oldest first; 0 for a read that was not kept.
  private var lengths = CircularBuffer<Int>(initialCapacity: 1)

  mutating func append(_ command: ByteBuffer) {
    guard bytes.readableBytes + command.readableBytes <= Self.limit else {
      return lengths.append(0)
    }
    if bytes.readerIndex > max(64 << 10, bytes.readableBytes) { bytes.discardReadBytes() }
    bytes.writeImmutableBuffer(command)
    lengths.append(command.readableBytes)
  }

  /// Removes the oldest read after its reply.
  mutating func removeFirst() {
    guard let length = lengths.popFirst() else { return }
    bytes.moveReaderIndex(forwardBy: length)
    if lengths.isEmpty, bytes.capacity > 1 << 20 { bytes = ByteBuffer() }
  }

  /// Removes the oldest `count` reads. Returns nil unless all of them were kept.
  mutating func take(_ count: Int) -> [ByteBuffer]? {
    var commands: [ByteBuffer] = []
    for _ in 0..<count {
      guard let length = lengths.popFirst(), length > 0,
        let command = bytes.readSlice(length: length)
      else { continue }
      commands.append(command)
    }
    return commands.count == count ? commands : nil
  }
}
