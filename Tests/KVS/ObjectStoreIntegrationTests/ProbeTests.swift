import LocalServers
import NIOHTTP1
import TestSupport
import Testing

@testable import ObjectStore

@Suite("S3: probing a server")
struct ProbeTests {
  @Test("The probe finds the limits of MinIO, SeaweedFS and Garage")
  func realServers() async throws {
    let minio = S3Capabilities(
      conditionalDeletes: false, nestedKeys: false, readsBlockChanges: true,
      keyRestrictions: [.emptySegment, .leadingSlash, .longSegment, .minioDirectorySuffix])
    #expect(try await SharedS3Server.capabilities(.minio) == minio)
    let seaweedfs = S3Capabilities(
      fullChecksums: false, nestedKeys: false, sortedListings: false, hasDirectories: true,
      keyRestrictions: S3KeyRestriction.allCases.filter { $0 != .minioDirectorySuffix })
    #expect(try await SharedS3Server.capabilities(.seaweedfs) == seaweedfs)
    let garage = S3Capabilities(
      conditionalWrites: false, conditionalUploads: false, conditionalDeletes: false,
      keyRestrictions: [.leadingSlash])
    #expect(try await SharedS3Server.capabilities(.garage) == garage)
  }

  @Test(
    "Conditions hold where the server ignores or rejects them",
    arguments: [HTTPMethod.PUT, .POST], [200, 501])
  func ignoredConditions(_ method: HTTPMethod, status: Int) async throws {
    let server = try await SharedS3Server.server()
    let bucket = try await server.newBucket()
    try await FaultProxy.with(server.port) { request in
      let isConditional =
        request.headers.contains(name: "if-match")
        || request.headers.contains(name: "if-none-match")
      return isConditional && request.method == method ? .refuse(status, "") : .none
    } _: { proxy in
      let store = try s3Store(proxy.endpoint, bucket: bucket) { $0.partBytes = 5 << 20 }
      let size = method == .PUT ? 10 : 6 << 20
      let steps: [(WriteCondition, ObjectStoreError.Kind?)] = [
        (.matches(.any), .conditionFailed), (.isMissing, nil), (.isMissing, .conditionFailed),
        (.matches(.any), nil),
      ]
      for (condition, expected) in steps {
        let outcome = try await store.failure(
          writing: "key", WriteRequest(length: size, condition: condition),
          from: PatternSource(size: size))
        #expect(outcome == expected)
      }
    }
  }

  @Test("Reads and deletes work while a full server rejects the probe")
  func fullServer() async throws {
    let server = try await SharedS3Server.server()
    let bucket = try await server.newBucket()
    try await s3Store(server.endpoint, bucket: bucket).put("key", "value")
    try await FaultProxy.with(server.port) { request in
      request.method == .PUT ? .refuse(507, "XMinioStorageFull") : .none
    } _: { proxy in
      let store = try s3Store(proxy.endpoint, bucket: bucket)
      try await store.check()
      #expect(try await store.text("key") == "value")
      #expect(try await failure { try await store.put("other", "value") } == .full)
      try await store.remove("key")
      #expect(try await store.names() == [])
    }
  }
}
