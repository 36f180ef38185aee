import LocalServers
import NIOCore
import TestSupport
import Testing

@testable import ObjectStore

@Suite("S3: buffered parts")
struct PartBufferTests {
  @Test(
    "A part has its bytes and checksums in memory or in a file, and frees both",
    arguments: 0..<40 as Range<UInt64>)
  func content(seed: UInt64) async throws {
    var random = SeededRandom(seed: seed)
    let (limit, length, size) = (
      Int.random(in: 0...400_000, using: &random), Int.random(in: 0...400_000, using: &random),
      Int.random(in: 1...400_000, using: &random)
    )
    try await withTemporaryDirectory { directory in
      let memory = PartMemory(bytes: limit)
      var source = LengthCheckedSource(PatternSource(size: length), WriteRequest(length: nil))
      let part = PartBuffer(memory, directory: directory)
      #expect(try await part.fill(upTo: size, from: &source) == (length >= size))
      let body = try await S3Body(part.content)
      var bytes = ByteBuffer()
      while bytes.readableBytes < body.count {
        bytes.writeImmutableBuffer(try await body.content.chunk(at: bytes.readableBytes))
      }
      #expect(bytes.readableBytes == min(length, size))
      #expect(Pattern.matches(bytes, from: 0))
      #expect(try await S3Body(.memory(bytes)).md5 == body.md5)
      #expect(bytes.crc32(continuing: 0) == body.crc32)
      if case .file = part.content {
        #expect(memory.free == limit)
      } else {
        #expect(body.count <= max(limit, 64 << 10))
      }
      part.close()
      #expect(memory.free == limit)
    }
  }
}
