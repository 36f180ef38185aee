import ObjectStore
import Testing

@testable import KeyValueServer

/// What clients see when the store fails.
@Suite struct StoreFailureTests {
  private static let close = "host: localhost\r\nconnection: close\r\n"

  @Test(arguments: [
    (ObjectStoreError.Kind.conditionFailed, 412), (.tooLarge, 413), (.full, 507), (.denied, 502),
    (.unavailable, 503), (.busy, 503), (.corrupt, 500), (.cancelled, 503),
  ])
  func eachKindHasItsStatus(_ kind: ObjectStoreError.Kind, _ status: Int) async throws {
    let store = ScriptedStore(failure: ObjectStoreError(kind, "at /secret/path"))
    for head in [
      "GET /v HTTP/1.1\r\n", "HEAD /v HTTP/1.1\r\n", "DELETE /v HTTP/1.1\r\n",
      "GET /?prefix= HTTP/1.1\r\n", "PUT /v HTTP/1.1\r\ncontent-length: 0\r\n",
    ] {
      let text = try await response(to: "\(head)\(Self.close)\r\n", from: store)
      #expect(text.hasPrefix("HTTP/1.1 \(status) "), "\(head): \(text)")
      #expect(text.contains("retry-after: 1\r\n") == (status == 503))
      // Details of the backend go only to the log.
      #expect(!text.contains("secret"))
    }
  }

  @Test(arguments: [(ObjectStoreError.Kind.invalidKey, 400), (.conflict, 409), (.unsupported, 501)])
  func aLimitOfTheStoreIsExplained(_ kind: ObjectStoreError.Kind, _ status: Int) async throws {
    let store = ScriptedStore(failure: ObjectStoreError(kind, "the reason"))
    let text = try await response(to: "DELETE /v HTTP/1.1\r\n\(Self.close)\r\n", from: store)
    #expect(text.hasPrefix("HTTP/1.1 \(status) "))
    #expect(text.hasSuffix("the reason"))
  }

  @Test func anUnknownOutcomeIsReported() async throws {
    let store = ScriptedStore(
      failure: ObjectStoreError(.unavailable, "the answer was lost", mayHaveRun: true))
    let text = try await response(
      to: "PUT /v HTTP/1.1\r\ncontent-length: 0\r\n\(Self.close)\r\n", from: store)
    #expect(text.contains("may have been applied"))
  }

  /// Nothing has been sent yet, so the status can still report the error.
  @Test func aReadThatFailsAtOnceIsAnError() async throws {
    let text = try await response(
      to: "GET /v HTTP/1.1\r\n\(Self.close)\r\n", from: ScriptedStore(failsAfterBytes: 0))
    #expect(text.hasPrefix("HTTP/1.1 503 "))
    #expect(text.split(separator: "HTTP/1.1 ").count == 1)
  }

  /// Closing the connection keeps the client from mistaking a truncated body for the whole value.
  @Test func aFailedReadClosesTheConnection() async throws {
    let text = try await response(
      to: "GET /v HTTP/1.1\r\nhost: localhost\r\n\r\n",
      from: ScriptedStore(failsAfterBytes: 300_000))
    #expect(text.contains("content-length: 1048576\r\n"))
    #expect(text.utf8.count < 301_000)
    #expect(text.split(separator: "HTTP/1.1 ").count == 1)
  }
}
