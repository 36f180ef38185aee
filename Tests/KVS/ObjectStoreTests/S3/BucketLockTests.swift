import Core
import LocalServers
import NIOHTTP1
import TestSupport
import Testing

@testable import ObjectStore

@Suite("S3: removing expired values without conditional deletes")
struct RemovalTests {
  @Test("A write waits for a removal in progress, but not for one whose process has failed")
  func writeWaits() async throws {
    let clock = ManualTime()
    let server = try await SharedS3Server.server()
    let bucket = try await server.newBucket()
    let capabilities = try await SharedS3Server.capabilities(.minio)
    try await FaultProxy.with(server.port) { head, _ in
      head.method == .DELETE ? .drop : .none
    } _: { proxy in
      let stores = try (0..<2).map { _ in
        try s3Store(proxy.endpoint, bucket: bucket, clock: clock) { $0.capabilities = capabilities }
      }
      let (sweeper, writer) = (stores[0], stores[1])
      try await writer.put("key", "old", expires: clock.objectTime)
      clock.advance(by: .seconds(sweeper.bucket.configuration.sweepDelay))
      // The delete is dropped, so the writer must assume that it is still in flight.
      await sweeper.sweeper.sweepOnce()
      #expect(proxy.requests.last?.hasPrefix("DELETE") == true)
      let before = proxy.requests.count
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { _ = try await writer.put("key", "new") }
        try await waitUntil("the writer has checked the key repeatedly") {
          proxy.requests.count >= before + 5
        }
        #expect(proxy.requests.dropFirst(before).allSatisfy { $0.hasPrefix("HEAD") })
        clock.advance(by: .seconds(60))
        try await group.waitForAll()
      }
      #expect(try await writer.text("key") == "new")
    }
  }

  @Test(
    "A value that replaces an expired one survives the removal",
    arguments: [StoreKind.minio, .seaweedfs])
  func replaced(_ kind: StoreKind) async throws {
    let clock = ManualTime()
    try await withObjectStore(kind, clock: clock) { opened in
      let store = try #require(opened as? S3ObjectStore)
      let key = try ObjectKey("key")
      try await store.put("key", "old", expires: clock.objectTime)
      let expired = try #require(try await store.sweeper.metadata.find(key))
      try await store.put("key", "new")
      #expect(try await store.sweeper.deleter.removeExpired(key, expired) == false)
      #expect(try await store.text("key") == "new")
    }
  }
}
