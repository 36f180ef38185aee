import Core
import LocalServers
import NIOHTTP1
import TestSupport
import Testing

@testable import ObjectStore

@Suite("S3: replicas on servers that need locks")
struct BucketLockTests {
  @Test("A write waits for a delete that may be in flight, but only until its lock expires")
  func writeWaits() async throws {
    let clock = ManualTime()
    let server = try await SharedS3Server.server()
    let bucket = try await server.newBucket()
    let capabilities = try await SharedS3Server.capabilities(.minio)
    try await FaultProxy.with(server.port) { request in
      request.method == .DELETE && request.target.hasSuffix("/key") ? .drop : .none
    } _: { proxy in
      let stores = try (0..<2).map { _ in
        try s3Store(proxy.endpoint, bucket: bucket, clock: clock) { $0.capabilities = capabilities }
      }
      let sweeper = stores[0]
      let writer = stores[1]
      try await writer.put("key", "old", expires: clock.objectTime)
      clock.advance(by: .seconds(sweeper.bucket.configuration.sweepDelay))
      // The delete is dropped, so the writer must assume that it is still in flight.
      await sweeper.sweeper.sweepOnce()
      #expect(proxy.requestLines.contains("DELETE /\(bucket)/key"))
      let before = proxy.requestLines.count
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { _ = try await writer.put("key", "new") }
        try await waitUntil("the writer has tried the lock repeatedly") {
          proxy.requestLines.count >= before + 10
        }
        #expect(!proxy.requestLines.dropFirst(before).contains { $0.hasSuffix("/key") })
        clock.advance(by: .seconds(60))
        try await group.waitForAll()
      }
      #expect(try await writer.text("key") == "new")
      clock.advance(by: .seconds(1000))
      await writer.sweeper.sweepOnce()
      let objects = try await writer.bucket.listPage(ListRequest(), nil, limit: 100).entries
      #expect(objects.map(\.name) == ["key"])
    }
  }

  @Test("A value that replaces an expired one survives the removal", arguments: conformanceKinds)
  func replaced(_ kind: StoreKind) async throws {
    let clock = ManualTime()
    try await withReplicas(2, of: kind, clock: clock) { replicas in
      let sweeper = try #require(replicas[0] as? S3ObjectStore).sweeper
      let writer = replicas[1]
      for round in 0..<Soak.size(5, soaking: 100) {
        let key = try ObjectKey("key \(round)")
        try await writer.put(key.text, "same", expires: 0)
        async let removal = sweeper.removeIfDue(key)
        try await writer.put(key.text, "same")
        #expect(await removal)
        #expect(try await writer.text(key.text) == "same")
      }
    }
  }

  @Test("A conditional write never undoes another replica's delete", arguments: conformanceKinds)
  func deleteStays(_ kind: StoreKind) async throws {
    try await withReplicas(2, of: kind) { replicas in
      for round in 0..<Soak.size(15, soaking: 300) {
        let old = try await replicas[0].put("key", "old \(round)")
        async let write = failure { try await replicas[1].put("key", "new", if: .isVersion(old)) }
        try await replicas[0].remove("key")
        #expect([nil, .conditionFailed].contains(try await write))
        try #require(try await replicas[0].text("key") == nil)
      }
    }
  }

  @Test("A conditional delete never removes another replica's write", arguments: conformanceKinds)
  func writeStays(_ kind: StoreKind) async throws {
    try await withReplicas(2, of: kind) { replicas in
      for round in 0..<Soak.size(15, soaking: 300) {
        let old = try await replicas[0].put("key", "old \(round)")
        async let delete = failure { try await replicas[0].remove("key", if: .isVersion(old)) }
        try await replicas[1].put("key", "new")
        #expect([nil, .conditionFailed].contains(try await delete))
        try #require(try await replicas[0].text("key") == "new")
      }
    }
  }

  @Test(
    "Replicas that increment one counter lose no update, and none starves",
    arguments: conformanceKinds)
  func counter(_ kind: StoreKind) async throws {
    let increments = Soak.size(5, soaking: 100)
    try await withReplicas(3, of: kind) { replicas in
      try await replicas[0].put("counter", "0")
      try await withThrowingTaskGroup(of: Void.self) { group in
        for replica in replicas {
          group.addTask {
            var done = 0
            while done < increments {
              let current = try #require(try await replica.get("counter").value)
              let next = String(try #require(Int(current.text)) + 1)
              let outcome = try await failure {
                try await replica.put("counter", next, if: .isVersion(current.info))
              }
              try #require(outcome == nil || outcome == .conditionFailed)
              if outcome == nil { done += 1 }
            }
          }
        }
        try await group.waitForAll()
      }
      #expect(try await replicas[0].text("counter") == String(3 * increments))
    }
  }

  @Test(
    "Of two replicas that create a key and a key below it, one is refused",
    arguments: [StoreKind.minio, .seaweedfs])
  func nestedKeys(_ kind: StoreKind) async throws {
    try await withReplicas(2, of: kind) { replicas in
      for round in 0..<Soak.size(10, soaking: 200) {
        async let parent = failure { try await replicas[0].put("top/\(round)", "parent") }
        let child = try await failure { try await replicas[1].put("top/\(round)/b/c", "child") }
        #expect(Set([try await parent, child]) == [nil, .conflict])
      }
    }
  }

  @Test(
    "A change whose attempt may still arrive is repeated, and its lock stays",
    arguments: [HTTPMethod.PUT, .DELETE], [Fault.drop, .refuse(500, "InternalError")])
  func unconfirmedAttempt(_ method: HTTPMethod, _ fault: Fault) async throws {
    let server = try await SharedS3Server.server()
    let bucket = try await server.newBucket()
    let capabilities = try await SharedS3Server.capabilities(.minio)
    try await s3Store(server.endpoint, bucket: bucket).put("key", "old")
    let hasDropped = Observed(false)
    try await FaultProxy.with(server.port) { request in
      guard request.method == method, request.target.hasSuffix("/key") else { return .none }
      return hasDropped.update { exchange(&$0, with: true) } ? .none : fault
    } _: { proxy in
      let store = try s3Store(proxy.endpoint, bucket: bucket) { $0.capabilities = capabilities }
      let outcome = try await failure {
        if method == .PUT {
          try await store.put("key", "new")
        } else {
          try await store.remove("key")
        }
      }
      #expect(outcome == nil)
      #expect(try await store.text("key") == (method == .PUT ? "new" : nil))
      #expect(try await failure { try await store.put("key", "later") } == .busy)
      let request = ListRequest(prefix: S3Bucket.recordsDirectory)
      #expect(try await store.bucket.listPage(request, nil, limit: 100).entries.count == 1)
    }
  }

  @Test("A lock is released after an error that rules out a late effect")
  func answeredAttempt() async throws {
    let server = try await SharedS3Server.server()
    let bucket = try await server.newBucket()
    let capabilities = try await SharedS3Server.capabilities(.minio)
    let hasFailed = Observed(false)
    try await FaultProxy.with(server.port) { request in
      guard request.method == .PUT, request.target.hasSuffix("/key") else { return .none }
      return hasFailed.update { exchange(&$0, with: true) } ? .none : .refuse(400, "RequestTimeout")
    } _: { proxy in
      let store = try s3Store(proxy.endpoint, bucket: bucket) { $0.capabilities = capabilities }
      try await store.put("key", "value")
      let objects = try await store.bucket.listPage(ListRequest(), nil, limit: 100).entries
      #expect(objects.map(\.name) == ["key"])
    }
  }

  @Test(
    "The responses of a MinIO that is shutting down leave the key writable",
    arguments: [
      Fault.refuseAfter(499, "ClientDisconnected"),
      .respond(.init(status: 503, body: "http: Server closed")),
    ], ["/locks/", "/key"])
  func shutdown(_ fault: Fault, at target: String) async throws {
    let server = try await SharedS3Server.server()
    let bucket = try await server.newBucket()
    let capabilities = try await SharedS3Server.capabilities(.minio)
    let isDown = Observed(true)
    try await FaultProxy.with(server.port) { request in
      isDown.current && request.method == .PUT && request.target.contains(target) ? fault : .none
    } _: { proxy in
      let store = try s3Store(proxy.endpoint, bucket: bucket) { $0.capabilities = capabilities }
      let isApplied = target == "/key" && fault == .refuseAfter(499, "ClientDisconnected")
      let outcome = try await failure { try await store.put("key", "first") }
      #expect(outcome == (isApplied ? nil : .unavailable))
      isDown.update { $0 = false }
      try await withDeadline(.now + .seconds(30)) { _ = try await store.put("key", "second") }
      #expect(try await store.text("key") == "second")
    }
  }

  @Test("On a server that checks preconditions, only copies and changes of one version take locks")
  func standardServer() async throws {
    try await withFaultyStore { _ in
      .none
    } _: { store, _, proxy in
      func locks() -> Int {
        proxy.requestLines.count { $0.hasPrefix("PUT") && $0.contains("/locks/") }
      }
      let info = try await store.put("key", "value")
      #expect(locks() == 0)
      _ = try await store.write(
        try ObjectKey("key"), WriteRequest(copying: info), from: ChunkedSource("value"))
      #expect(
        try await failure { try await store.remove("key", if: .isVersion(info)) }
          == .conditionFailed)
      #expect(locks() == 2)
    }
  }

  @Test("A server that is too full for a lock refuses writes, and accepts deletes")
  func fullServer() async throws {
    let server = try await SharedS3Server.server()
    let bucket = try await server.newBucket()
    let capabilities = try await SharedS3Server.capabilities(.minio)
    let info = try await s3Store(server.endpoint, bucket: bucket).put("key", "old")
    try await FaultProxy.with(server.port) { request in
      request.method == .PUT && request.target.contains("/locks/")
        ? .refuse(507, "XMinioStorageFull") : .none
    } _: { proxy in
      let store = try s3Store(proxy.endpoint, bucket: bucket) { $0.capabilities = capabilities }
      #expect(try await failure { try await store.put("other", "new", if: .isMissing) } == .full)
      try await store.remove("key", if: .isVersion(info))
      #expect(try await store.names() == [])
    }
  }

  @Test("A cancelled write leaves no lock behind")
  func cancelledWrite() async throws {
    let server = try await SharedS3Server.server()
    let bucket = try await server.newBucket()
    let capabilities = try await SharedS3Server.capabilities(.minio)
    try await FaultProxy.with(server.port) { _ in
      .none
    } _: { proxy in
      let store = try s3Store(proxy.endpoint, bucket: bucket) { $0.capabilities = capabilities }
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { _ = try? await store.put("key", "value") }
        try await waitUntil("the lock is requested") { !proxy.requestLines.isEmpty }
        group.cancelAll()
      }
      let request = ListRequest(prefix: S3Bucket.recordsDirectory)
      #expect(try await store.bucket.listPage(request, nil, limit: 100).entries == [])
    }
  }
}
