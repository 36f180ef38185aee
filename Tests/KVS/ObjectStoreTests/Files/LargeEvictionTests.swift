import Core
import LocalServers
import Logging
import NIOCore
import TestSupport
import Testing

@testable import ObjectStore

@Suite("File store: evictions in a large store")
struct LargeEvictionTests {
  private static let count = 3000

  /// Enough files for a sample, and a few more.
  private static let smallCount = 1300
  private static let block = FileUsage.blockSize

  private let clock = ManualTime()

  /// Plants values that were used in the order of their numbers, and counts them in the ledger.
  private func plant(_ count: Int, in directory: String, lastUse: (Int) -> Int = { $0 }) throws {
    let planted = try PlantedFiles(in: directory)
    for number in 0..<count { try planted.add("\(number % 2)/\(number)", lastUse: lastUse(number)) }
    try ledger("usage", of: directory).update { (totals) throws(ObjectStoreError) -> Void in
      totals.record(old: 0, new: count * Self.block)
    }
  }

  private func ledger(_ name: String, of directory: String) throws -> UsageLedger {
    try UsageLedger(name, in: StoreDirectory(directory).root, timeout: .seconds(120))
  }

  private func configuration(_ directory: String, _ limit: SizeLimit)
    -> FileObjectStore.Configuration
  {
    var configuration = FileObjectStore.Configuration(directory: directory)
    configuration.sizeLimit = limit
    configuration.isDurable = false
    return configuration
  }

  private func makeStore(_ directory: String, _ limit: SizeLimit) throws -> FileObjectStore {
    try FileObjectStore(
      configuration(directory, limit), clock: clock, logger: Logger(label: "test"))
  }

  private func fill(_ directory: String, limit: SizeLimit) throws -> FileObjectStore {
    try plant(Self.count, in: directory)
    return try makeStore(directory, limit)
  }

  private func evicted(from directory: String, of count: Int = LargeEvictionTests.count) -> [Int] {
    let names = files(below: "\(directory)/values")
    let left = Set(names.compactMap { Int($0.dropFirst(2).dropLast()) })
    return (0..<count).filter { !left.contains($0) }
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

  @Test("Writes during the first scan of a store without a ledger are all counted")
  func wrongLedger() async throws {
    try await withTemporaryDirectory { directory in
      let planted = try PlantedFiles(in: directory)
      for number in 0..<390 { try planted.add("\(number % 3)/\(number)") }
      let limit = SizeLimit(bytes: 1 << 30, evictableKeys: KeyPrefixes(["cache/"]))
      let store = try makeStore(directory, limit)
      // The first write takes one step, which ends one directory and does not reach the third.
      for key in ["first", "0/new", "1/new", "2/new"] { try await store.put(key, "x") }
      let ledgers = try ["usage", "usage-protected"].map { try ledger($0, of: directory) }
      await store.trim()
      let estimates = try ledgers.map { try $0.totals().used / Self.block }
      #expect(estimates.allSatisfy { $0 > 394 })
      let reads = try DirectoryReads(of: "\(directory)/values")
      for isDue in [false, true, false] {
        await store.trim()
        #expect(reads.take() == isDue)
        clock.advance(by: .seconds(10))
      }
      #expect(try ledgers.map { try $0.totals().used / Self.block } == [394, 394])
    }
  }

  @Test("A large write makes room for itself in short steps")
  func largeWrite() async throws {
    try await withTemporaryDirectory { directory in
      let count = Self.smallCount
      try plant(count, in: directory)
      let limit = SizeLimit(bytes: 500 * Self.block)
      let evictor = try LRUEvictor(
        limit, directory: StoreDirectory(directory), timeout: .seconds(120), clock: clock)
      let room = try evictor.makeRoom(for: 200 * Self.block, CancellationFlag())
      let first = evicted(from: directory, of: count).count
      #expect((1...64).contains(first))
      #expect(room.missingBytes == (200 - first) * Self.block)
      let store = try makeStore(directory, limit)
      try await store.put("large", String(repeating: "x", count: 199 * Self.block))
      #expect(evicted(from: directory, of: count).count == first + 200)
    }
  }

  @Test("Before the first scan has ended, a small excess evicts nothing")
  func excessBeforeScan() async throws {
    try await withTemporaryDirectory { directory in
      let count = Self.smallCount
      try plant(count, in: directory)
      let store = try makeStore(directory, SizeLimit(bytes: count * Self.block))
      for key in ["a", "b", "c"] { try await store.put(key, "x") }
      #expect(evicted(from: directory, of: count) == [])
      await store.trim()
      #expect(evicted(from: directory, of: count) == [0, 1, 2])
    }
  }

  @Test("A recently used value stands in only on a full disk, and the next scan is due in time")
  func standIns() async throws {
    try await withTemporaryDirectory { directory in
      try plant(Self.smallCount, in: directory) { _ in clock.unixSeconds }
      var limit = SizeLimit(bytes: 1 << 20)
      limit.candidateCount = 8
      let store = try StoreDirectory(directory)
      let accounts = try UsageAccounts(limit, in: store.root, timeout: .seconds(120))
      var queue = EvictionQueue(root: store.values, limit, accounts, clock: clock)
      for _ in 0..<5 { try queue.advanceScan(CancellationFlag()) }
      let whileRecent = [true, false].map { queue.next(sparingRecent: $0) != nil }
      #expect(whileRecent == [false, true])
      clock.advance(by: .seconds(601))
      let later = (0..<6).compactMap { _ in queue.next(sparingRecent: true) }
      #expect(later.count == 6)
      try queue.advanceScan(CancellationFlag())
      // The scan ends with one of its eight candidates.
      #expect(!queue.isScanning)
      #expect(queue.needsScan)
      _ = queue.nextCandidate()
      #expect(queue.mayHaveFiles)
    }
  }

  @Test("A store that protected values fill is scanned again only after a pause")
  func nothingToEvict() async throws {
    try await withTemporaryDirectory { directory in
      try plant(20, in: directory)
      let limit = SizeLimit(bytes: 16 * Self.block, evictableKeys: KeyPrefixes(["cache/"]))
      let store = try makeStore(directory, limit)
      await store.trim()
      let reads = try DirectoryReads(of: "\(directory)/values/0")
      for isDue in [false, true] {
        #expect(try await failure { try await store.put("new", "x") } == .full)
        await store.trim()
        #expect(reads.take() == isDue)
        clock.advance(by: .seconds(10))
      }
    }
  }

  @Test("The local cache trims an excess as soon as a copy finds it")
  func cacheTrims() async throws {
    try await withTemporaryDirectory { directory in
      let cache = CacheDirectory(
        configuration(directory, SizeLimit(bytes: 16 * Self.block)), clock: clock,
        logger: Logger(label: "test"), onError: {})
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { await cache.run() }
        defer { group.cancelAll() }
        await clock.settle()
        try plant(30, in: directory)
        let info = ObjectInfo(size: 1, etag: .random(), modified: 0)
        await cache.beginCopy(of: try ObjectKey("new"), info)?.append(ByteBuffer(string: "x"))
        try await waitUntil("the cache is within its limit") {
          files(below: "\(directory)/values").count <= 16
        }
      }
    }
  }
}
