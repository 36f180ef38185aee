import Glibc
import LocalServers
import NIOCore
import Testing

@testable import ObjectStore

@Suite("File store: corrupt files")
struct CorruptFileTests {
  enum Corruption: String, CaseIterable, Sendable {
    case empty, shorterHeader, shorter, longer, changedHeader, otherKey
  }

  @Test(
    "A corrupt file is never served, and can be overwritten", arguments: Corruption.allCases,
    [10, 300_000])
  func corrupt(_ damage: Corruption, size: Int) async throws {
    try await withTemporaryDirectory { directory in
      let store = try fileStore(directory)
      let text = String(repeating: "x", count: size)
      let info = try await store.put("a/key", text)
      try await store.put("a/other", text)
      let path = "\(directory)/values/a/key="
      switch damage {
      case .empty: #expect(truncate(path, 0) == 0)
      case .shorterHeader: #expect(truncate(path, 40) == 0)
      case .shorter: #expect(truncate(path, off_t(size)) == 0)
      case .longer: try Self.change(path) { $0.append(0) }
      case .changedHeader: try Self.change(path) { $0[20] ^= 1 }
      case .otherKey: #expect(rename("\(directory)/values/a/other=", path) == 0)
      }

      do {
        _ = try await store.get("a/key")
        Issue.record("it was read")
      } catch let error as ObjectStoreError {
        #expect(error.kind == .corrupt)
        #expect(error.message.contains("a/key"))
      }
      for condition in [WriteCondition.isMissing, .isVersion(info)] {
        #expect(
          try await failure { try await store.put("a/key", "new", if: condition) } == .corrupt)
        #expect(try await failure { try await store.remove("a/key", if: condition) } == .corrupt)
      }
      #expect(try await store.names() == (damage == .otherKey ? ["a/key"] : ["a/key", "a/other"]))

      try await store.put("a/key", "new")
      #expect(try await store.text("a/key") == "new")
      #expect(truncate(path, 1) == 0)
      try await store.remove("a/key")
      #expect(try await store.get("a/key") == .missing)
    }
  }

  @Test(
    "A changed byte fails the reads of its block, and no others",
    arguments: [0, 65_535, 65_536, 299_999])
  func changedContent(offset: Int) async throws {
    try await withTemporaryDirectory { directory in
      let store = try fileStore(directory)
      let info = try await store.put("key", String(repeating: "x", count: 300_000))
      let start = ValueHeader(key: try ObjectKey("key"), info: info).length
      try Self.change("\(directory)/values/key=") { $0[start + offset] ^= 1 }
      for range in [nil, ByteRangeRequest.closed(offset...offset)] {
        #expect(
          try await failure { _ = try await store.get("key", .init(range: range)) } == .corrupt)
      }
      #expect(
        try await store.get("key", .init(range: .closed(140_000...140_001))).value?.text == "xx")
    }
  }

  @Test("Ranges of one open file are verified on both sides of a page of checksums")
  func rangesAcrossPages() async throws {
    try await withTemporaryDirectory { directory in
      let store = try fileStore(directory)
      let boundary = 512 * BlockChecksums.blockSize
      try await store.put("key", String(repeating: "a", count: boundary) + "bbb")
      let file = try #require(try await store.open(try ObjectKey("key")))
      let texts = try [-2, 0, 1, -1, -2].map { distance in
        let range = boundary + distance..<boundary + distance + 2
        let chunk = try file.read(range, endingAt: range.upperBound, known: nil, blocking: true)
        return chunk.map { String(buffer: $0.bytes) }
      }
      #expect(texts == ["aa", "bb", "bb", "ab", "aa"])
    }
  }

  @Test("A file that is truncated during a read fails the read")
  func shorterWhileRead() async throws {
    try await withTemporaryDirectory { directory in
      let store = try fileStore(directory)
      try await store.put("key", String(repeating: "x", count: 2_000_000))
      let kind = try await failure {
        try await store.read(try ObjectKey("key"), ReadRequest()) { result in
          guard case .content(_, _, let content) = result else { return }
          _ = try await content.next()
          #expect(truncate("\(directory)/values/key=", 1_000_000) == 0)
          while try await content.next() != nil {}
        }
      }
      #expect(kind == .corrupt)
    }
  }

  @Test(
    "A file that is overwritten in place gives no mix of two values",
    arguments: [(0, false, false), (0, false, true), (1, false, false), (1, true, false)])
  func overwrittenInPlace(afterChunks: Int, keepsHeader: Bool, wasRead: Bool) async throws {
    try await withTemporaryDirectory { directory in
      let stores = try ["old", "new"].map { try fileStore("\(directory)/\($0)") }
      let info = try await stores[0].put("key", String(repeating: "a", count: 600_000))
      try await stores[1].put("key", String(repeating: "b", count: 600_000))
      var other: [UInt8] = []
      try Self.change("\(directory)/new/values/key=") { other = $0 }
      let key = try ObjectKey("key")
      // A writer may come to the header last.
      let start = keepsHeader ? ValueHeader(key: key, info: info).length : 0
      if wasRead { _ = try await stores[0].get("key", .init(range: .closed(0...1))) }
      var received = ""
      let kind = try await failure {
        try await stores[0].read(key, ReadRequest()) { result in
          guard case .content(_, _, let content) = result else { return }
          if afterChunks > 0 {
            received += try await content.next().map(String.init(buffer:)) ?? ""
          }
          try Self.change("\(directory)/old/values/key=") { $0[start...] = other[start...] }
          while let chunk = try await content.next() { received += String(buffer: chunk) }
        }
      }
      #expect(kind == .corrupt)
      #expect(!received.utf8.contains(UInt8(ascii: "b")))
    }
  }

  private static func change(_ path: String, _ edit: (inout [UInt8]) -> Void) throws {
    let file = open(path, O_RDWR)
    defer { close(file) }
    var bytes = [UInt8](repeating: 0, count: 1_000_000)
    let count = read(file, &bytes, bytes.count)
    guard count > 0 else { throw TestError("cannot read \(path)") }
    bytes.removeLast(bytes.count - count)
    edit(&bytes)
    #expect(pwrite(file, bytes, bytes.count, 0) == bytes.count)
  }
}
