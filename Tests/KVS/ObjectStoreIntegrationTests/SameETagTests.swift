import LocalServers
import TestSupport
import Testing

@testable import ObjectStore

@Suite("S3: rewrites with identical content and ETag")
struct SameETagTests {
  private func withStores<Result>(
    _ count: Int, _ clock: ManualTime, _ body: ([S3ObjectStore]) async throws -> Result
  ) async throws -> Result {
    let server = try await SharedS3Server.server()
    let bucket = try await server.newBucket()
    return try await body(
      try (0..<count).map { _ in try s3Store(server.endpoint, bucket: bucket, clock: clock) })
  }

  @Test("An expired value that was rewritten with the same content is not removed")
  func rewritten() async throws {
    let clock = ManualTime()
    try await withStores(2, clock) { stores in
      let (store, other) = (stores[0], stores[1])
      let key = try ObjectKey("key")
      try await store.put("key", "same", expires: clock.objectTime + 1)
      clock.advance(by: .seconds(10_000))
      try await other.put("key", "same")
      #expect(await store.sweeper.removeIfDue(key))
      #expect(try await store.text("key") == "same")
    }
  }

  @Test("The sweep waits for its delay, and skips keys that are being written")
  func sweep() async throws {
    let clock = ManualTime()
    try await withStores(1, clock) { stores in
      let store = stores[0]
      let key = try ObjectKey("key")
      try await store.put("key", "value", expires: clock.objectTime + 1)
      try await store.put("stays", "value")
      clock.advance(by: .seconds(2))
      await store.sweeper.sweepOnce()
      #expect(try await store.sweeper.metadata.find(key) != nil)
      clock.advance(by: .seconds(store.bucket.configuration.sweepDelay))
      let isRemoved = try await store.sweeper.deleter.locks.withLock(key, .write) {
        () async throws(ObjectStoreError) in await store.sweeper.removeIfDue(key)
      }
      #expect(!isRemoved)
      await store.sweeper.sweepOnce()
      #expect(try await store.sweeper.metadata.find(key) == nil)
      #expect(try await store.text("stays") == "value")
    }
  }

  @Test(
    "A value that has expired during its upload does not get the ETag of its content",
    arguments: [4, 6 << 20])
  func expiredOnArrival(_ size: Int) async throws {
    let server = try await SharedS3Server.server()
    let clock = ManualTime()
    let store = try s3Store(server.endpoint, bucket: try await server.newBucket(), clock: clock) {
      $0.capabilities = .standard
      $0.partBytes = 5 << 20
    }
    let value = String(repeating: "x", count: size)
    let live = try await store.put("key", value)
    try await store.put("key", value, expires: clock.objectTime - 100)
    let stored = try #require(try await store.sweeper.metadata.find(try ObjectKey("key")))
    #expect(stored.info.etag != live.etag)
    #expect(try await store.text("key") == nil)
  }

  @Test("Exactly one process creates an identical value over an expired one")
  func creators() async throws {
    let clock = ManualTime()
    try await withStores(8, clock) { stores in
      for round in 0..<3 {
        try await stores[0].put("\(round)", "same", expires: clock.objectTime + 1)
        clock.advance(by: .seconds(1))
        let winners = try await withThrowingTaskGroup(of: Int.self) { group in
          for store in stores {
            group.addTask {
              let kind = try await failure {
                try await store.put("\(round)", "same", if: .isMissing)
              }
              #expect(kind == nil || kind == .conditionFailed)
              return kind == nil ? 1 : 0
            }
          }
          return try await group.reduce(0, +)
        }
        #expect(winners == 1)
        #expect(try await stores[0].text("\(round)") == "same")
      }
    }
  }
}
