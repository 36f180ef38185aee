import LocalServers
import Logging
import TestSupport
import Testing

@testable import ObjectStore

@Suite("File store: evictions in a large store")
struct LargeEvictionTests {
  private static let count = 3000

  /// Plants values that were used in the order of their numbers, and counts them in the ledger.
  private func fill(_ directory: String, limit: SizeLimit) throws -> FileObjectStore {
    let planted = try PlantedFiles(in: directory)
    for number in 0..<Self.count { try planted.add("\(number % 2)/\(number)", lastUse: number) }
    let ledger = try UsageLedger(in: StoreDirectory(directory).root, timeout: .seconds(120))
    try ledger.update { (totals) throws(ObjectStoreError) -> Void in
      totals.record(old: 0, new: Self.count * FileUsage.blockSize)
    }
    var configuration = FileObjectStore.Configuration(directory: directory)
    configuration.sizeLimit = limit
    return try FileObjectStore(configuration, logger: Logger(label: "test"))
  }

  private func evicted(from directory: String) -> [Int] {
    let names = files(below: "\(directory)/values")
    let left = Set(names.compactMap { Int($0.dropFirst(2).dropLast()) })
    return (0..<Self.count).filter { !left.contains($0) }
  }

  @Test("A write evicts old values for itself without a complete scan, and trimming does the rest")
  func loweredLimit() async throws {
    try await withTemporaryDirectory { directory in
      let limit = SizeLimit(bytes: (Self.count - 200) * FileUsage.blockSize)
      let store = try fill(directory, limit: limit)
      let reads = try ["0", "1"].map { try DirectoryReads(of: "\(directory)/values/\($0)") }
      for key in ["a", "b", "c"] { try await store.put(key, "x") }
      #expect(reads.count { $0.take() } == 1)
      let first = evicted(from: directory)
      #expect(first.count == 3)
      // Whatever the order of the directory, the rest of a sample of 1,024 files is newer.
      #expect(first.allSatisfy { $0 < Self.count - 2 * 1021 })
      await store.trim()
      let oldest = (0..<Self.count).filter { !first.contains($0) }.prefix(200)
      #expect(evicted(from: directory) == (first + oldest).sorted())
    }
  }

  @Test("The next scan ends before the candidates run out, so writes evict in order without one")
  func refilling() async throws {
    try await withTemporaryDirectory { directory in
      var limit = SizeLimit(bytes: Self.count * FileUsage.blockSize)
      limit.candidateCount = 8
      let store = try fill(directory, limit: limit)
      let reads = try DirectoryReads(of: "\(directory)/values")
      for round in 0..<3 {
        await store.trim()
        #expect(reads.take())
        for number in 0..<6 { try await store.put("new-\(round)-\(number)", "x") }
        #expect(!reads.take())
      }
      #expect(evicted(from: directory) == Array(0..<18))
    }
  }
}
