import NIOCore
import ObjectStore
import TestSupport

/// A source that returns the given chunks.
final class ChunkedSource: ObjectSource {
  private var chunks: [ByteBuffer]

  init(_ chunks: [ByteBuffer]) { self.chunks = chunks.reversed() }

  convenience init(_ text: String) { self.init([ByteBuffer(string: text)]) }

  func next() async throws -> ByteBuffer? { chunks.popLast() }
}

/// A source of any size that generates ``Pattern`` bytes on demand.
final class PatternSource: ObjectSource {
  static let chunkSize = 60_000
  private let size: Int
  private let seed: UInt64
  private var offset = 0
  private var chunk = ByteBuffer()
  /// Called before each chunk with the number of bytes returned so far.
  private let before: ((Int) async throws -> Void)?

  init(size: Int, seed: UInt64 = 0, before: ((Int) async throws -> Void)? = nil) {
    self.size = size
    self.seed = seed
    self.before = before
  }

  func next() async throws -> ByteBuffer? {
    try await before?(offset)
    guard offset < size else { return nil }
    chunk.clear()
    Pattern.append(min(Self.chunkSize, size - offset), from: offset, seed: seed, to: &chunk)
    offset += chunk.readableBytes
    return chunk
  }
}

/// Deterministic bytes that depend on their offset and a seed.
enum Pattern {
  static func append(_ count: Int, from offset: Int, seed: UInt64, to buffer: inout ByteBuffer) {
    buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: count) { bytes in
      fill(UnsafeMutableRawBufferPointer(rebasing: bytes[..<count]), from: offset, seed: seed)
      return count
    }
  }

  /// Whether a buffer holds the pattern at an offset.
  static func matches(_ buffer: ByteBuffer, from offset: Int, seed: UInt64 = 0) -> Bool {
    var expected = ByteBuffer()
    append(buffer.readableBytes, from: offset, seed: seed, to: &expected)
    return expected == buffer
  }

  /// Copying from a table is fast even in debug builds. Its period is prime.
  private static let table: [UInt8] = {
    var generator = SeededRandom(seed: 1)
    return (0..<period).map { _ in UInt8(truncatingIfNeeded: generator.next()) }
  }()
  private static let period = 65_521

  private static func fill(
    _ bytes: UnsafeMutableRawBufferPointer, from offset: Int, seed: UInt64
  ) {
    table.withUnsafeBytes { table in
      var done = 0
      while done < bytes.count {
        let start = (offset + done + Int(seed % UInt64(period)) * 7) % period
        let count = min(period - start, bytes.count - done)
        UnsafeMutableRawBufferPointer(rebasing: bytes[done..<(done + count)])
          .copyMemory(from: UnsafeRawBufferPointer(rebasing: table[start..<(start + count)]))
        done += count
      }
    }
  }
}
