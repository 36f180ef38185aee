import Core
import Glibc
import LocalServers
import NIOCore
import TestSupport
import Testing

@testable import ObjectStore

@Suite("The local cache")
struct CachingObjectStoreTests {
  /// A cache in front of a store that records its reads.
  private struct Fixture {
    let clock = ManualTime()
    let origin: RecordingStore
    let cache: CachingObjectStore
    let directory: String
    let events = Observed<[CachingObjectStore.Event]>([])

    init(in directory: String) {
      self.directory = directory
      origin = RecordingStore(base: MemoryObjectStore(clock: clock))
      cache = cachingStore(origin, in: directory, bytes: 4 << 20, clock: clock) { [events] event in
        events.update { $0.append(event) }
      }
    }

    /// Returns the requests that have reached the origin since the last call.
    func takeRequests() -> [String] { origin.requests.update { exchange(&$0, with: []) } }
  }

  private func withFixture(_ body: (Fixture) async throws -> Void) async throws {
    try await withTemporaryDirectory { try await body(Fixture(in: "\($0)/cache")) }
  }

  @Test("A copy is revalidated, and replaced when the origin's value or metadata change")
  func revalidation() async throws {
    try await withFixture { fixture in
      let first = try await fixture.origin.put("key", "one", type: "text/css")
      for expected in ["read", "head"] {
        #expect(
          try await fixture.cache.get("key")
            == .value(.init(info: first, part: .whole, text: "one")))
        #expect(fixture.takeRequests() == [expected])
      }
      try await fixture.origin.put("key", "two")
      #expect(try await fixture.cache.text("key") == "two")
      try await fixture.origin.remove("key")
      #expect(try await fixture.cache.get("key") == .missing)
    }
  }

  @Test("A copy of rebuildable data answers ranges and conditions alone, until it expires")
  func hits() async throws {
    try await withFixture { fixture in
      let info = try await fixture.origin.put(
        "cas/a", "hello", expires: fixture.clock.objectTime + 5)
      #expect(try await fixture.cache.text("cas/a") == "hello")
      #expect(fixture.takeRequests() == ["read"])
      #expect(
        try await fixture.cache.get("cas/a", .init(range: .closed(1...2))).value?.text == "el")
      let conditions = ReadConditions(ifNoneMatch: .oneOf([info.etag]))
      #expect(
        try await fixture.cache.get("cas/a", .init(conditions: conditions)) == .notModified(info))
      #expect(try await fixture.cache.head(try ObjectKey("cas/a"), ReadRequest()).info == info)
      #expect(fixture.takeRequests() == [])
      fixture.clock.advance(by: .seconds(5))
      #expect(try await fixture.cache.get("cas/a") == .missing)
    }
  }

  @Test("A miss is not cached, and a delete drops the copy")
  func missesAndDeletes() async throws {
    try await withFixture { fixture in
      #expect(try await fixture.cache.get("cas/a") == .missing)
      try await fixture.origin.put("cas/a", "value")
      #expect(try await fixture.cache.text("cas/a") == "value")
      try await fixture.cache.remove("cas/a")
      #expect(try await fixture.cache.get("cas/a") == .missing)
    }
  }

  @Test("A copy of rebuildable data is confirmed again after its maximum age")
  func maximumAge() async throws {
    try await withFixture { fixture in
      try await fixture.origin.put("cas/a", "one")
      #expect(try await fixture.cache.text("cas/a") == "one")
      fixture.clock.advance(by: .seconds(100))
      #expect(try await fixture.cache.text("cas/a") == "one")
      try await fixture.origin.put("cas/a", "two")
      fixture.clock.advance(by: .seconds(99))
      #expect(try await fixture.cache.text("cas/a") == "one")
      #expect(fixture.takeRequests() == ["read", "head"])
      fixture.clock.advance(by: .seconds(1))
      #expect(try await fixture.cache.text("cas/a") == "two")
    }
  }

  @Test("A range is served from the origin, and the value is then copied once")
  func rangesFillTheCache() async throws {
    try await withFixture { fixture in
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { [cache = fixture.cache] in try await cache.run() }
        defer { group.cancelAll() }
        try await fixture.origin.put("cas/a", "hello")
        for _ in 0..<20 {
          let read = try await fixture.cache.get("cas/a", .init(range: .closed(1...2)))
          #expect(read.value?.text == "el")
        }
        #expect(fixture.takeRequests() == ["read", "read"])
      }
    }
  }

  @Test("A reader that stops early leaves no copy, and delays no other")
  func abandonedDownload() async throws {
    try await withFixture { fixture in
      let key = try ObjectKey("cas/a")
      let size = 1 << 20
      _ = try await fixture.origin.write(
        key, WriteRequest(length: size), from: PatternSource(size: size, seed: 1))
      try await fixture.cache.read(key, ReadRequest()) { result in
        guard case .content(_, _, let content) = result else { throw TestError("no content") }
        #expect(try await content.next() != nil)
        fixture.clock.advance(by: .seconds(1))
        try await expectPattern(fixture.cache, key, size: size, seed: 1)
      }
      for _ in 0..<2 { try await expectPattern(fixture.cache, key, size: size, seed: 1) }
      #expect(fixture.events.current == [.miss, .miss, .miss, .hit])
    }
  }

  @Test("Concurrent misses share one download", arguments: ["key", "cas/a"])
  func sharedDownload(key: String) async throws {
    try await withFixture { fixture in
      try await fixture.origin.put(key, "value")
      fixture.origin.isPaused.update { $0 = true }
      let started = Observed(0)
      try await withThrowingTaskGroup(of: Void.self) { group in
        for _ in 0..<8 {
          group.addTask { [cache = fixture.cache] in
            started.update { $0 += 1 }
            let text = try await cache.text(key)
            #expect(text == "value")
          }
        }
        try await waitUntil("all have started") { started.current == 8 }
        fixture.origin.isPaused.update { $0 = false }
        try await group.waitForAll()
      }
      #expect(fixture.takeRequests().count { $0 == "read" } == 1)
    }
  }

  @Test("A download that a delete overtakes leaves no copy")
  func overtakenDownload() async throws {
    try await withFixture { fixture in
      try await fixture.origin.put("cas/a", "value")
      fixture.origin.isPaused.update { $0 = true }
      let cache = fixture.cache
      async let read = cache.text("cas/a")
      try await waitUntil("the download has begun") { fixture.origin.requests.current == ["read"] }
      try await cache.remove("cas/a")
      fixture.origin.isPaused.update { $0 = false }
      #expect(try await read == "value")
      #expect(try await cache.get("cas/a") == .missing)
    }
  }

  @Test(
    "A damaged copy is read from the origin, and then replaced", arguments: [20, 1000, 2_000_000])
  func damagedCopy(offset: Int) async throws {
    try await withFixture { fixture in
      let key = try ObjectKey("cas/a")
      let size = 3_000_000
      _ = try await fixture.origin.write(
        key, WriteRequest(length: size), from: PatternSource(size: size, seed: 1))
      try await expectPattern(fixture.cache, key, size: size, seed: 1)
      let file = open("\(fixture.directory)/values/cas/a=", O_WRONLY)
      #expect(pwrite(file, "damage", 6, offset) == 6)
      close(file)
      for _ in 0..<3 { try await expectPattern(fixture.cache, key, size: size, seed: 1) }
      #expect(fixture.events.current.count { $0 == .error } == 1)
      #expect(fixture.events.current.last == .hit)
    }
  }

  @Test("A value that is larger than the cache is passed through")
  func largeValue() async throws {
    try await withFixture { fixture in
      let key = try ObjectKey("cas/a")
      let size = 5 << 20
      _ = try await fixture.origin.write(
        key, WriteRequest(length: size), from: PatternSource(size: size, seed: 1))
      try await expectPattern(fixture.cache, key, size: size, seed: 1)
      #expect(fixture.takeRequests() == ["read"])
    }
  }

  @Test("A directory that cannot be opened costs only speed, and is used once it can")
  func unusableDirectory() async throws {
    try await withTemporaryDirectory { parent in
      let earlier = Fixture(in: "\(parent)/cache")
      try await earlier.cache.put("cas/deleted", "value")
      #expect(try await earlier.cache.text("cas/deleted") == "value")
      #expect(rename("\(parent)/cache", "\(parent)/aside") == 0)
      close(creat("\(parent)/cache", 0o600))
      let fixture = Fixture(in: "\(parent)/cache")
      try await withThrowingTaskGroup(of: Void.self) { group in
        defer { group.cancelAll() }
        try await fixture.cache.put("cas/a", "value")
        #expect(try await fixture.cache.text("cas/a") == "value")
        #expect(fixture.events.current.contains(.error))
        try await fixture.cache.remove("cas/deleted")
        #expect(unlink("\(parent)/cache") == 0)
        #expect(rename("\(parent)/aside", "\(parent)/cache") == 0)
        // Any earlier, its first repair could create the directory before the old one is back.
        group.addTask { [cache = fixture.cache] in try await cache.run() }
        try await waitUntil("the cache is used") {
          fixture.clock.advance(by: .seconds(30))
          let text = try await fixture.cache.text("cas/a")
          #expect(text == "value")
          return fixture.events.current.last == .hit
        }
        #expect(try await fixture.cache.get("cas/deleted") == .missing)
      }
    }
  }
}
