import Testing

@testable import Gateway

@Suite struct RequestTests {
  @Test(arguments: [
    ("/healthz", RequestPath.health), ("/readyz", .readiness), ("/", .unknown), ("/v1", .unknown),
    ("/v1/", .unknown), ("/v2/chat", .unknown), ("/v1/models", .api("models", query: nil)),
    ("/v1/models?a=b?c#d", .api("models", query: "a=b?c")), ("/v1/a/../b", .unknown),
    ("/v1/a/%2e%2E/b", .unknown), ("/v1/a/./b", .unknown), ("/v1//b", .unknown),
    ("/v1/a\\b", .unknown), ("/v1/a%2f..", .unknown), ("/v1/..%2fb", .unknown),
    ("/v1/models/a%2Fb", .api("models/a%2Fb", query: nil)), ("/v1/a%5Cb", .unknown),
    ("/v1/a%zz", .unknown), ("/v1/chat%2Fcompletions", .unknown),
    ("/v1/realtime%2fsessions", .unknown),
    ("/v1/chat/%63ompletions", .api("chat/completions", query: nil)),
    ("/v1/models/ft:a", .api("models/ft:a", query: nil)),
    ("/v1/files/a%20b", .api("files/a%20b", query: nil)),
    ("/v1/files/a..b", .api("files/a..b", query: nil)),
  ])
  func parsesRequestTargets(_ target: String, _ path: RequestPath) {
    #expect(RequestPath(target) == path)
  }

  @Test func keepsAValidRequestID() {
    #expect(RequestID.make(from: "mine-1") == "mine-1")
    for bad in [nil, "", "a b", "a\nb", "ä", String(repeating: "x", count: 129)] {
      let id = RequestID.make(from: bad)
      #expect(id.hasPrefix("req_") && id.utf8.count == 36)
    }
    #expect(RequestID.make(from: nil) != RequestID.make(from: nil))
  }
}
