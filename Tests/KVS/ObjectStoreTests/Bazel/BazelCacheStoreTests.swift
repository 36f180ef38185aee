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
  private let hour = Duration.seconds(3600)

  private func cache(_ store: any ObjectStore) -> BazelCacheStore {
    BazelCacheStore(
      store, rebuildableKeys: KeyPrefixes(["ac/", "cas/"]), hasLifecycle: true,
      hasLocalCache: store is CachingObjectStore, clock: clock,
      logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
  }

  /// Stores an action with one output, and returns the output's key.
  private func putAction(in store: any ObjectStore, outputExpires: Int64? = nil) async throws
    -> String
  {
    let digest = SHA256.hash(data: Array("output".utf8)).hexString
    // ActionResult { output_files { digest { hash, size_bytes: 6 } } }
    try await store.put(action, "\u{12}\u{46}\u{12}\u{44}\u{0A}\u{40}\(digest)\u{10}\u{06}")
    try await store.put("cas/\(digest)", "output", expires: outputExpires)
    return "cas/\(digest)"
  }

  @Test("A hit writes an action and its outputs again once they are half a day old")
  func lifecycleRule() async throws {
    let origin = MemoryObjectStore(clock: clock)
    let output = try await putAction(in: origin)
    let start = clock.objectTime
    for (hours, modified) in [(11, start), (1, start + 12 * 3600), (11, start + 12 * 3600)] {
      clock.advance(by: hour * hours)
      #expect(try await cache(origin).text(action) != nil)
      #expect(try await origin.get(output).value?.info.modified == modified)
      #expect(try await origin.get(action).value?.info.modified == modified)
    }
  }

  @Test("A hit starts the time to live of its outputs again")
  func expiry() async throws {
    let origin = MemoryObjectStore(clock: clock)
    let output = try await putAction(in: origin, outputExpires: clock.objectTime + 100)
    for _ in 0..<3 {
      clock.advance(by: .seconds(99))
      #expect(try await cache(origin).text(action) != nil)
      #expect(try await origin.get(output).value?.info.expires == clock.objectTime + 100)
    }
    clock.advance(by: .seconds(100))
    #expect(try await cache(origin).get(action) == .missing)
  }

  @Test("A value that is too large to parse is served", arguments: ["\u{12}", "\u{1A}", "a"])
  func hugeValue(byte: String) async throws {
    let origin = MemoryObjectStore(clock: clock)
    let size = OutputList.maximumBytes + 1
    try await origin.put(action, String(repeating: byte, count: size))
    #expect(try await cache(origin).head(ObjectKey(action), ReadRequest()).info?.size == size)
  }

  @Test("An output of another size does not count")
  func truncatedOutput() async throws {
    let origin = MemoryObjectStore(clock: clock)
    try await origin.put(try await putAction(in: origin), "out")
    #expect(try await cache(origin).get(action) == .missing)
  }

  @Test("A local copy counts only while it has half of its maximum age left")
  func localCopies() async throws {
    try await withTemporaryDirectory { directory in
      let origin = MemoryObjectStore(clock: clock)
      let output = try await putAction(in: origin)
      let cache = cache(cachingStore(origin, in: directory, clock: clock))
      #expect(try await cache.text(action) != nil)
      try await origin.remove(output)
      clock.advance(by: .seconds(49))
      #expect(try await cache.text(action) != nil)
      clock.advance(by: .seconds(1))
      #expect(try await cache.text(output) == "output")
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
