import Core
import Crypto
import LocalServers
import Logging
import ObjectStore
import TestSupport
import Testing

@testable import BazelCache

@Suite("Bazel's cache")
struct BazelCacheStoreTests {
  private let clock = ManualTime()
  private let action = "ac/" + String(repeating: "a", count: 64)

  private func cache(_ store: any ObjectStore) -> BazelCacheStore {
    BazelCacheStore(
      store, rebuildableKeys: KeyPrefixes(["ac/", "cas/"]), memory: .seconds(300), clock: clock,
      logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
  }

  /// Stores an action with one output of six bytes, and returns the output's key.
  private func putAction(
    _ name: String? = nil, output: String = "output", in store: any ObjectStore
  ) async throws -> String {
    let digest = SHA256.hash(data: Array(output.utf8)).hexString
    // ActionResult { output_files { digest { hash, size_bytes: 6 } } }
    try await store.put(name ?? action, "\u{12}\u{46}\u{12}\u{44}\u{0A}\u{40}\(digest)\u{10}\u{06}")
    try await store.put("cas/\(digest)", output)
    return "cas/\(digest)"
  }

  @Test("A hit writes nothing, however old its outputs are")
  func oldOutputs() async throws {
    let origin = MemoryObjectStore(clock: clock)
    let output = try await putAction(in: origin)
    let start = clock.objectTime
    clock.advance(by: .seconds(30 * 86_400))
    #expect(try await cache(origin).text(action) != nil)
    #expect(try await origin.get(output).value?.info.modified == start)
    #expect(try await origin.get(action).value?.info.modified == start)
  }

  @Test("An output is remembered for the stated time, which hits do not extend")
  func memoryEnds() async throws {
    let origin = MemoryObjectStore(clock: clock)
    let output = try await putAction(in: origin)
    let cache = cache(origin)
    #expect(try await cache.text(action) != nil)
    try await origin.remove(output)
    clock.advance(by: .seconds(299))
    #expect(try await cache.text(action) != nil)
    clock.advance(by: .seconds(1))
    #expect(try await cache.get(action) == .missing)
  }

  @Test(
    "One sign of a removal makes it forget all outputs",
    arguments: ["GET", "HEAD", "DELETE", "directory", "a blob that another replica has promised"])
  func forgetting(sign: String) async throws {
    let origin = MemoryObjectStore(clock: clock)
    let other = "ac/" + String(repeating: "b", count: 64)
    let outputs = [
      try await putAction(in: origin), try await putAction(other, output: "second", in: origin),
    ]
    let cache = cache(origin)
    for name in [action, other] { #expect(try await cache.text(name) != nil) }
    for output in outputs { try await origin.remove(output) }
    // A missing action or a miss of another client says nothing.
    #expect(try await cache.get("ac/" + String(repeating: "0", count: 64)) == .missing)
    #expect(try await cache.get(String(repeating: "0", count: 32)) == .missing)
    #expect(try await cache.text(other) != nil)
    switch sign {
    case "GET": _ = try await cache.get(outputs[0])
    case "HEAD": _ = try await cache.head(ObjectKey(outputs[0]), ReadRequest())
    case "DELETE": try await cache.remove(outputs[0])
    case "directory": await cache.dropCopies(below: "cas/")
    default: _ = try await cache.get("cas/" + String(repeating: "0", count: 64))
    }
    #expect(try await cache.get(other) == .missing)
  }

  @Test("Many hits share a limit on requests, and wait for a slow store without failing")
  func concurrentHits() async throws {
    let origin = RecordingStore(base: MemoryObjectStore(clock: clock))
    let names = (0..<200).map { "ac/" + SHA256.hash(data: [UInt8($0)]).hexString }
    for (number, name) in names.enumerated() {
      _ = try await putAction(name, output: String(100_000 + number), in: origin.base)
    }
    try await origin.base.put("other", "value")
    let cache = cache(origin)
    origin.pausesHeads.update { $0 = true }
    try await withThrowingTaskGroup(of: Bool.self) { group in
      for name in names { group.addTask { try await cache.text(name) != nil } }
      try await origin.requests.first { $0.count >= names.count + 96 ? () : nil }
      #expect(try await cache.text("other") == "value")
      #expect(origin.requests.current.count { $0 == "head" } == 96)
      origin.pausesHeads.update { $0 = false }
      #expect(try await group.allSatisfy { $0 })
    }
  }

  @Test("A value that is too large to parse is served", arguments: ["\u{12}", "\u{1A}", "a"])
  func hugeValue(byte: String) async throws {
    let origin = MemoryObjectStore(clock: clock)
    let size = OutputList.maximumBytes + 1
    try await origin.put(action, String(repeating: byte, count: size))
    #expect(try await cache(origin).head(ObjectKey(action), ReadRequest()).info?.size == size)
  }

  /// Each entry has 72 bytes, so the counts are on both sides of the limits of `MessageLimiter`.
  @Test("An action of any size needs its outputs", arguments: [910, 911, 14_563, 14_564])
  func largeAction(entries: Int) async throws {
    let origin = MemoryObjectStore(clock: clock)
    let output = try await putAction(in: origin)
    let value = String(repeating: try #require(try await origin.text(action)), count: entries)
    try await origin.put(action, value)
    #expect(try await cache(origin).text(action) == value)
    try await origin.remove(output)
    #expect(try await cache(origin).get(action) == .missing)
  }

  @Test("An output of another size does not count")
  func truncatedOutput() async throws {
    let origin = MemoryObjectStore(clock: clock)
    try await origin.put(try await putAction(in: origin), "out")
    #expect(try await cache(origin).get(action) == .missing)
  }

  @Test("A local copy of an output does not hide that other replicas lack it")
  func localCopies() async throws {
    try await withTemporaryDirectory { directory in
      let origin = MemoryObjectStore(clock: clock)
      let output = try await putAction(in: origin)
      let cache = cache(cachingStore(origin, in: directory, clock: clock))
      #expect(try await cache.text(output) == "output")
      try await origin.remove(output)
      #expect(try await cache.get(action) == .missing)
    }
  }

  @Test(arguments: [
    ("ac/", true), ("team/ci/ac/", true), ("mac/", false), ("ac/x/", false), ("", false),
  ])
  func anActionIsInADirectoryNamedAC(directory: String, isAction: Bool) throws {
    let key = try ObjectKey(directory + String(repeating: "0", count: 64))
    #expect((BazelKey(key, as: .action) != nil) == isAction)
  }
}
