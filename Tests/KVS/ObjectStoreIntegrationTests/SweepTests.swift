import Core
import LocalServers
import NIOHTTP1
import TestSupport
import Testing

@testable import ObjectStore

@Suite("S3: sweeping")
struct SweepTests {
  /// Returns the names in the bucket, including those of expired objects.
  private func objects(_ store: S3ObjectStore) async throws -> [String] {
    try await store.bucket.listPage(ListRequest(), nil, limit: 100).entries.map(\.name)
      .filter { !$0.hasPrefix(S3Bucket.recordsDirectory) }
  }

  @Test("A sweep removes only expired values", arguments: S3Server.Kind.allCases)
  func round(_ kind: S3Server.Kind) async throws {
    let server = try await SharedS3Server.server(kind)
    let bucket = try await server.newBucket()
    let clock = ManualTime()
    let store = try s3Store(server.endpoint, kind: kind, bucket: bucket, clock: clock) {
      $0.sweepDelay = 0
    }
    for number in 0..<6 {
      try await store.put(
        "key \(number)", "value", expires: number % 2 == 0 ? clock.objectTime + 10 : nil)
    }
    try await store.put("later", "value", expires: clock.objectTime + 1000)
    await store.sweeper.sweepOnce()
    #expect(try await objects(store).count == 7)
    clock.advance(by: .seconds(10))
    await store.sweeper.sweepOnce()
    #expect(try await objects(store) == ["key 1", "key 3", "key 5", "later"])
  }

  @Test("A sweep costs one request while nothing is due, and leaves no records behind")
  func cost() async throws {
    let clock = ManualTime()
    let server = try await SharedS3Server.server()
    let bucket = try await server.newBucket()
    try await FaultProxy.with(server.port) { _ in
      .none
    } _: { proxy in
      let store = try s3Store(proxy.endpoint, bucket: bucket, clock: clock) {
        $0.capabilities = .standard
      }
      for number in 0..<20 {
        try await store.put("kept \(number)", "value")
        try await store.put("renewed", "value", expires: clock.objectTime + 3600)
        clock.advance(by: .seconds(1))
      }
      let before = proxy.requestLines.count
      await store.sweeper.sweepOnce()
      #expect(proxy.requestLines.count == before + 1)
      #expect(try await store.bucket.listPage(ListRequest(), nil, limit: 100).entries.count <= 23)
      clock.advance(by: .seconds(5000))
      await store.sweeper.sweepOnce()
      #expect(!proxy.requestLines.dropFirst(before).contains { $0.contains("kept") })
      #expect(try await store.bucket.listPage(ListRequest(), nil, limit: 100).entries.count == 20)
    }
  }

  @Test("A value that is rewritten during its removal survives")
  func rewritten() async throws {
    let clock = ManualTime()
    let server = try await SharedS3Server.server(.seaweedfs)
    let bucket = try await server.newBucket()
    let direct = try s3Store(server.endpoint, bucket: bucket, clock: clock)
    // The new value is written between the sweep's lookup and its delete.
    let isWritten = Observed(false)
    try await FaultProxy.with(server.port) { request in
      let isRemoval = request.method == .DELETE && request.target.hasSuffix("/key")
      return isRemoval && !isWritten.current ? .refuse(503, "SlowDown") : .none
    } _: { proxy in
      let store = try s3Store(proxy.endpoint, bucket: bucket, clock: clock) {
        $0.sweepDelay = 0
        $0.retries.attempts = 10_000
        $0.capabilities = .standard
      }
      try await direct.put("key", "old", expires: clock.objectTime)
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { await store.sweeper.sweepOnce() }
        try await waitUntil("the sweep tries to delete") {
          proxy.requestLines.contains { $0.hasPrefix("DELETE") }
        }
        try await direct.put("key", "new")
        isWritten.update { $0 = true }
        try await group.waitForAll()
      }
      #expect(try await direct.text("key") == "new")
    }
  }

  @Test("The running store removes expired values that reads find")
  func found() async throws {
    let server = try await SharedS3Server.server()
    let bucket = try await server.newBucket()
    let clock = ManualTime()
    let store = try s3Store(server.endpoint, bucket: bucket, clock: clock) { $0.sweepDelay = 0 }
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { await store.sweeper.run() }
      try await store.put("key", "value", expires: clock.objectTime + 1)
      clock.advance(by: .seconds(1))
      #expect(try await store.get("key") == .missing)
      try await waitUntil("the value is removed") { try await objects(store).isEmpty }
      group.cancelAll()
    }
  }
}
