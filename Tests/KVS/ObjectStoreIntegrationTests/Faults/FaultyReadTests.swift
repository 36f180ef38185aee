import LocalServers
import NIOCore
import NIOHTTP1
import TestSupport
import Testing

@testable import ObjectStore

@Suite("S3 faults: reads")
struct FaultyReadTests {
  private static let value = (0..<20_000).map { "line \($0)\n" }.joined()

  @Test(
    "A read returns the whole value after temporary failures",
    arguments: [
      Fault.refuse(500, "InternalError"), .refuse(503, "SlowDown"), .refuse(502, ""),
      .refuse(429, "Throttling"), .drop, .loseResponse, .cut(0), .cut(1), .cut(100_000),
      .respondWith("HTTP/1.1 500 X\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"),
      .respondWith("what?\r\n"),
    ])
  func recovers(_ fault: Fault) async throws {
    try await withFaultyStore { request in
      request.method == .GET && request.index < 2 ? fault : .none
    } _: { store, direct, _ in
      try await direct.put("key", Self.value, type: "text/x")
      let info = try #require(try await direct.get("key").value?.info)
      let read = try await store.get("key")
      #expect(read == .value(StoredValue(info: info, part: .whole, text: Self.value)))
      let range = try await store.get("key", ReadRequest(range: .closed(10...19)))
      #expect(range.value?.text == String(Self.value.dropFirst(10).prefix(10)))
    }
  }

  @Test("A read resumes any number of times while it makes progress")
  func progress() async throws {
    try await withFaultyStore { request in
      request.method == .GET ? .cut(20_000) : .none
    } _: { store, direct, proxy in
      try await direct.put("key", Self.value)
      #expect(try await store.text("key") == Self.value)
      #expect(proxy.requestLines.count > store.bucket.configuration.maximumResumes)
    }
  }

  @Test("A rejected HEAD is repeated as a GET to find the reason")
  func refusedHead() async throws {
    for (code, kind) in [("ExpiredToken", "the credentials"), ("What", "What")] {
      try await withFaultyStore { request in
        request.target.contains("list-type") ? .none : .refuse(400, code)
      } _: { store, _, _ in
        do {
          _ = try await store.head(try ObjectKey("key"), ReadRequest())
          Issue.record("answered")
        } catch let error as ObjectStoreError {
          #expect(error.message.contains(kind))
        }
      }
    }
  }

  @Test("A stalled read resumes at its offset")
  func stalls() async throws {
    try await withFaultyStore(silenceTimeout: .milliseconds(200)) { request in
      request.index == 0 ? .stall(100_000) : .none
    } _: { store, direct, proxy in
      try await direct.put("key", Self.value)
      #expect(try await store.text("key") == Self.value)
      // The short timeout may also interrupt a request that resumes.
      #expect(proxy.requestLines.count >= 2)
    }
  }

  @Test("A paused reader releases its connection and resumes later")
  func releasesConnection() async throws {
    let server = try await SharedS3Server.server()
    let store = try s3Store(server.endpoint, bucket: try await server.newBucket()) {
      $0.maximumConnections = 1
      $0.pauseLimit = .milliseconds(100)
    }
    let size = 4 << 20
    _ = try await store.write(
      try ObjectKey("large"), WriteRequest(length: size), from: PatternSource(size: size))
    try await store.put("small", "value")
    let count = try await store.read(try ObjectKey("large"), ReadRequest()) { result in
      guard case .content(_, _, let content) = result else { return 0 }
      var offset = 0
      while let part = try await content.next() {
        // The outer read holds the only connection.
        if offset == 0 { #expect(try await store.text("small") == "value") }
        #expect(Pattern.matches(part, from: offset))
        offset += part.readableBytes
      }
      return offset
    }
    #expect(count == size)
  }

  @Test("A persistent failure is reported as an error")
  func persistentFailure() async throws {
    for (fault, kind) in [
      (Fault.refuse(500, "InternalError"), ObjectStoreError.Kind.unavailable),
      (.refuse(503, "SlowDown"), .busy), (.drop, .unavailable), (.cut(10), .unavailable),
      (.refuse(403, "AccessDenied"), .denied), (.refuse(404, "NoSuchBucket"), .unavailable),
      (.refuse(403, "SignatureDoesNotMatch"), .denied), (.refuse(400, "What"), .denied),
      (.refuse(400, "KeyTooLongError"), .invalidKey),
      (.refuse(501, "NotImplemented"), .unsupported),
    ] {
      try await withFaultyStore { request in
        request.method == .GET && !request.target.contains("list-type") ? fault : .none
      } _: { store, direct, proxy in
        try await direct.put("key", Self.value)
        #expect(try await failure { _ = try await store.get("key") } == kind)
        #expect(proxy.requestLines.count < 20)
      }
    }
  }

  @Test("A value that is replaced while it is read is never mixed")
  func replaced() async throws {
    try await withFaultyStore { request in
      request.index == 0 ? .cut(100_000) : .none
    } _: { store, direct, _ in
      try await direct.put("key", Self.value)
      var text = ""
      let kind = try await failure {
        text = try await store.read(try ObjectKey("key"), ReadRequest()) { result in
          guard case .content(_, _, let content) = result else { return "" }
          var bytes = try await content.next() ?? ByteBuffer()
          try await direct.put("key", String(Self.value.reversed()))
          while var next = try await content.next() { bytes.writeBuffer(&next) }
          return String(buffer: bytes)
        }
      }
      // If the first connection delivered nothing, the retry read the whole old value.
      #expect(kind == .unavailable || (kind == nil && text == Self.value))
    }
  }

  @Test("A 403 means a missing key only if listing is not allowed, and another read works")
  func missingWithoutList() async throws {
    let cases = [(true, true, 403), (false, true, 403), (false, false, 403), (false, false, 404)]
    for (isListAllowed, isReadAllowed, status) in cases {
      try await withFaultyStore { request in
        if isReadAllowed, request.target.contains("read-check") { return .none }
        if request.target.contains("list-type") {
          return isListAllowed ? .none : .refuse(403, "AccessDenied")
        }
        return .refuse(status, status == 403 ? "AccessDenied" : "NoSuchKey")
      } _: { store, _, _ in
        let kind = try await failure {
          let read = try await store.get("key")
          let head = try await store.head(try ObjectKey("key"), ReadRequest())
          #expect(read == .missing && head == .missing)
        }
        let isMissing = status == 404 || (isReadAllowed && !isListAllowed)
        #expect(kind == (isMissing ? nil : .denied))
        try await store.check()
      }
    }
  }
}
