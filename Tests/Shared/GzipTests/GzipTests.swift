import Gzip
import Testing

@Suite struct GzipTests {
  private func compress(_ bytes: [UInt8], level: Int32 = 1) throws -> [UInt8] {
    let writer = try GzipWriter(level: level)
    var compressed: [UInt8] = []
    for start in stride(from: 0, to: bytes.count, by: 100_000) {
      let piece = bytes[start..<min(bytes.count, start + 100_000)]
      compressed += piece.withUnsafeBytes { writer.compress($0, isLast: false) }
    }
    return compressed + [].withUnsafeBytes { writer.compress($0, isLast: true) }
  }

  private func decompress(_ compressed: [UInt8], by size: Int, limit: Int = 1 << 30) throws
    -> [UInt8]
  {
    let reader = try GzipReader(limit: limit)
    for start in stride(from: 0, to: compressed.count, by: size) {
      try Array(compressed[start..<min(compressed.count, start + size)]).withUnsafeBytes { piece in
        try reader.append(piece)
      }
    }
    return try reader.finish()
  }

  private let text = (0..<20_000).flatMap { Array("line \($0 % 977) \($0)\n".utf8) }

  @Test(arguments: [1, 7, 1000, 1 << 20]) func roundTrips(size: Int) throws {
    for bytes in [[], [1], text] {
      #expect(try decompress(compress(bytes), by: size) == bytes)
    }
  }

  @Test func readsConcatenatedMembers() throws {
    #expect(
      try decompress(compress(text) + compress([]) + compress([1, 2]), by: 333) == text + [1, 2])
  }

  @Test func aFailedInitializerThrows() {
    #expect(throws: GzipError.self) { _ = try GzipWriter(level: 10) }
  }

  @Test func limitsTheOutput() throws {
    let bomb = try compress([UInt8](repeating: 0, count: 20_000_000), level: 9)
    #expect(bomb.count < 30_000)
    #expect(throws: GzipError.tooLarge(limit: 1_000_000)) {
      try decompress(bomb, by: 4096, limit: 1_000_000)
    }
    #expect(try decompress(compress(text), by: 4096, limit: text.count) == text)
    #expect(throws: GzipError.tooLarge(limit: text.count - 1)) {
      try decompress(compress(text), by: 4096, limit: text.count - 1)
    }
  }

  @Test func detectsCorruptAndTruncatedInput() throws {
    let compressed = try compress(text)
    #expect(throws: GzipError.incomplete) { try decompress(compressed.dropLast(), by: 4096) }
    #expect(throws: GzipError.incomplete) { try decompress([], by: 1) }
    #expect(throws: GzipError.malformed) { try decompress(Array("plain text".utf8), by: 4096) }
    var damaged = compressed
    damaged[damaged.count - 6] ^= 1
    #expect(throws: GzipError.malformed) { try decompress(damaged, by: 4096) }
    #expect(throws: GzipError.malformed) { try decompress(compressed + [1, 2, 3], by: 4096) }
  }

  private func decompress(_ compressed: ArraySlice<UInt8>, by size: Int) throws -> [UInt8] {
    try decompress(Array(compressed), by: size)
  }
}
