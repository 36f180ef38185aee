import LocalServers
import NIOCore
import NIOHTTP1
import ObjectStore
import Synchronization
import TestSupport
import Testing

@Suite("S3 faults: writes")
struct FaultyWriteTests {
  /// Returns a plan that injects a fault into the first request that commits a value.
  private static func first(_ fault: Fault, _ method: HTTPMethod = .PUT) -> FaultProxy.Plan {
    let isDone = Mutex(false)
    return { request in
      guard request.method == method, !request.target.contains("uploads"),
        !request.target.contains("partNumber")
      else { return .none }
      return isDone.withLock { isDone in
        defer { isDone = true }
        return isDone ? .none : fault
      }
    }
  }

  @Test(
    "A conditional write succeeds if it was stored but its response was lost",
    arguments: [Fault.loseResponse, .refuseAfter(500, "InternalError")])
  func lostResponse(_ fault: Fault) async throws {
    try await withFaultyStore(Self.first(fault)) { store, direct, _ in
      let info = try await store.put("new", "value", if: .isMissing)
      #expect(try await direct.get("new").value?.info.etag == info.etag)
    }
    try await withFaultyStore(Self.first(fault)) { store, direct, _ in
      let old = try await direct.put("key", "old")
      let info = try await store.put("key", "new", if: .matches(.oneOf([old.etag])))
      #expect(try await direct.get("key").value?.info.etag == info.etag)
      #expect(try await direct.text("key") == "new")
    }
  }

  @Test(
    "A write that the server has refused is retried",
    arguments: [
      Fault.refuse(503, "SlowDown"), .refuse(429, ""),
      .refuse(409, "ConditionalRequestConflict"), .refuse(409, "OperationAborted"),
    ])
  func again(_ fault: Fault) async throws {
    for condition in [WriteCondition.none, .isMissing] {
      try await withFaultyStore(Self.first(fault)) { store, direct, proxy in
        try await store.put("key", "value", if: condition)
        #expect(try await direct.text("key") == "value")
        #expect(proxy.requestLines.count { $0.hasPrefix("PUT") } == 2)
      }
    }
  }

  @Test(
    "After an error that rules out a late effect, a write is retried only if the value is untouched"
  )
  func serverError() async throws {
    for hasValue in [true, false] {
      try await withFaultyStore(Self.first(.refuse(400, "RequestTimeout"))) { store, direct, _ in
        if hasValue { try await direct.put("key", "old") }
        let outcome = try await failure { try await store.put("key", "new") }
        #expect(outcome == (hasValue ? nil : .unavailable))
        #expect(try await direct.text("key") == (hasValue ? "new" : nil))
      }
    }
  }

  @Test(
    "An attempt that may still arrive is not repeated",
    arguments: [
      Fault.drop, .refuse(500, "InternalError"), .refuse(503, ""), .refuse(504, "GatewayTimeout"),
    ])
  func unanswered(_ fault: Fault) async throws {
    try await withFaultyStore(Self.first(fault)) { store, direct, proxy in
      try await direct.put("key", "old")
      let error = await #expect(throws: ObjectStoreError.self) { try await store.put("key", "new") }
      #expect(error?.mayHaveRun == true)
      #expect(proxy.requestLines.count { $0.hasPrefix("PUT") } == 1)
    }
  }

  @Test("A failed precondition is reported after a retry")
  func conditionFailed() async throws {
    try await withFaultyStore(Self.first(.refuse(503, "SlowDown"))) { store, direct, _ in
      try await direct.put("key", "theirs")
      #expect(
        try await failure { try await store.put("key", "mine", if: .isMissing) } == .conditionFailed
      )
      #expect(try await direct.text("key") == "theirs")
    }
  }

  @Test("An unknown outcome is reported as possibly applied")
  func unknown() async throws {
    try await withFaultyStore(Self.first(.drop)) { store, direct, _ in
      try await direct.put("key", "theirs")
      do throws(ObjectStoreError) {
        _ = try await store.write(
          try key("key"), WriteRequest(length: 4, condition: .isMissing),
          from: ChunkedSource("mine")
        )
        Issue.record("stored over a value")
      } catch {
        #expect(error.kind == .unavailable)
        #expect(error.mayHaveRun)
      }
      #expect(try await direct.text("key") == "theirs")
    }
  }

  private func key(_ text: String) throws(ObjectStoreError) -> ObjectKey {
    do {
      return try ObjectKey(text)
    } catch {
      throw ObjectStoreError(.corrupt, "no key")
    }
  }

  @Test("Without read permission, creating an existing key fails without retries")
  func createWithoutReading() async throws {
    try await withFaultyStore { request in
      request.method == .PUT ? .none : .refuse(403, "AccessDenied")
    } _: { store, direct, proxy in
      try await direct.put("key", "theirs")
      #expect(
        try await failure { try await store.put("key", "mine", if: .isMissing) } == .conditionFailed
      )
      #expect(proxy.requestLines.count { $0.hasPrefix("PUT") } == 1)
      #expect(try await failure { try await store.put("key", "mine") } == .denied)
      try await store.put("new", "mine")
    }
  }

  @Test("A newer format stays known when the credentials lose the right to read it")
  func newerFormat() async throws {
    let clock = ManualTime()
    let isDenied = Mutex(false)
    let server = try await SharedS3Server.server()
    let bucket = try await server.newBucket()
    try await s3Store(server.endpoint, bucket: bucket) { $0.capabilities = .standard }
      .put(".http-kvs/format", "2")
    try await FaultProxy.with(server.port) { request in
      request.method == .GET && isDenied.withLock { $0 } ? .refuse(403, "AccessDenied") : .none
    } _: { proxy in
      let store = try s3Store(proxy.endpoint, bucket: bucket, clock: clock) {
        $0.capabilities = .standard
      }
      #expect(try await failure { try await store.put("key", "value") } == .format)
      isDenied.withLock { $0 = true }
      clock.advance(by: .seconds(3600))
      #expect(try await failure { try await store.check() } == .format)
      #expect(try await failure { try await store.put("key", "value") } == .format)
    }
  }

  @Test("A 503 from a proxy may follow an applied write")
  func unavailableFromProxy() async throws {
    for (fault, isKnown) in [(Fault.refuseAfter(503, ""), true), (.refuse(503, ""), false)] {
      try await withFaultyStore(Self.first(fault)) { store, direct, _ in
        if isKnown {
          try await store.put("key", "mine", if: .isMissing)
        } else {
          try await direct.put("key", "theirs")
          let error = await #expect(throws: ObjectStoreError.self) {
            try await store.put("key", "mine", if: .isMissing)
          }
          #expect(error?.mayHaveRun == true)
        }
      }
    }
  }

  @Test("Without a lock, a delete whose response was lost has an unknown outcome")
  func lostRemoval() async throws {
    for fault in [Fault.loseResponse, .refuseAfter(500, "InternalError"), .drop] {
      try await withFaultyStore(Self.first(fault, .DELETE)) { store, direct, proxy in
        try await direct.put("key", "value")
        let error = await #expect(throws: ObjectStoreError.self) { try await store.remove("key") }
        #expect(error?.mayHaveRun == true)
        #expect(proxy.requestLines.count { $0.hasPrefix("DELETE") } == 1)
      }
    }
  }

  @Test(
    "A multipart upload survives faults in parts and in the completion",
    arguments: [
      Fault.drop, .loseResponse, .refuse(500, "InternalError"), .refuseAfter(500, "InternalError"),
      .refuse(200, "InternalError"), .refuse(409, "OperationAborted"),
      .refuseAfter(409, "ConditionalRequestConflict"),
    ])
  func multipart(_ fault: Fault) async throws {
    let parts = Mutex(0)
    let completing = Self.first(fault, .POST)
    try await withFaultyStore(partBytes: 5 << 20) { request in
      if request.target.contains("partNumber=2") {
        return parts.withLock { count in
          count += 1
          // Only slow operations can fail after sending a 200.
          if fault == .refuse(200, "InternalError") { return .none }
          return count == 1 ? fault : .none
        }
      }
      return completing(request)
    } _: { store, direct, _ in
      let size = Soak.size(6 << 20, soaking: 12 << 20)
      let info = try await store.write(
        try ObjectKey("key"), WriteRequest(length: nil, condition: .isMissing),
        from: PatternSource(size: size))
      #expect(info.size == size)
      let read = try await direct.read(try ObjectKey("key"), ReadRequest()) { result in
        guard case .content(let info, _, let content) = result else { return nil as ETag? }
        var offset = 0
        while let part = try await content.next() {
          #expect(Pattern.matches(part, from: offset))
          offset += part.readableBytes
        }
        return offset == size ? info.etag : nil
      }
      #expect(read == info.etag)
    }
  }

  @Test(
    "An upload that has lost a race is not completed again, and the write can be retried",
    arguments: [Fault.refuse(409, "ConditionalRequestConflict"), .refuse(404, "NoSuchUpload")])
  func discardedUpload(_ fault: Fault) async throws {
    let completing = Self.first(fault, .POST)
    try await withFaultyStore(partBytes: 5 << 20) { request in
      completing(request)
    } _: { store, direct, _ in
      for expected in [ObjectStoreError.Kind.busy, nil] {
        let kind = try await store.failure(
          writing: "key", WriteRequest(length: nil, condition: .isMissing),
          from: PatternSource(size: 6 << 20))
        #expect(kind == expected)
      }
      try await expectPattern(direct, try ObjectKey("key"), size: 6 << 20, seed: 0)
    }
  }

  @Test("An upload that fails leaves the old value, and no parts")
  func aborted() async throws {
    let server = try await SharedS3Server.server()
    let fails: [(Fault, Int)] = [(.refuse(403, "AccessDenied"), 12 << 20), (.none, 9 << 20)]
    for (fault, announced) in fails {
      try await withFaultyStore(partBytes: 5 << 20) { request in
        request.target.contains("partNumber=2") ? fault : .none
      } _: { store, direct, proxy in
        try await direct.put("key", "old")
        let kind = try await store.failure(
          writing: "key", WriteRequest(length: announced), from: PatternSource(size: 12 << 20))
        #expect(kind == (announced == 12 << 20 ? .denied : .sourceFailed))
        #expect(try await direct.text("key") == "old")
        let bucket = String(try #require(proxy.requestLines.first).split(separator: "/")[1])
        let uploads = try await server.boto3(
          "print(len(s3.list_multipart_uploads(Bucket=sys.argv[1]).get('Uploads', [])))", bucket)
        #expect(uploads == ["0"])
      }
    }
  }

  @Test("An upload that is cancelled while it starts is aborted")
  func cancelledAtStart() async throws {
    let writing = Mutex<Task<ObjectStoreError.Kind?, any Error>?>(nil)
    try await withFaultyStore(partBytes: 5 << 20) { request in
      if request.target.contains("uploads") { writing.withLock { $0 }?.cancel() }
      return .none
    } _: { (store, direct, proxy) async throws in
      let task = writing.withLock { writing in
        let task = Task {
          try await store.failure(
            writing: "key", WriteRequest(length: nil), from: PatternSource(size: 6 << 20))
        }
        writing = task
        return task
      }
      #expect(try await task.value == .cancelled)
      #expect(proxy.requestLines.last?.hasPrefix("DELETE") == true, "\(proxy.requestLines)")
      #expect(try await direct.get("key") == .missing)
    }
  }
}
