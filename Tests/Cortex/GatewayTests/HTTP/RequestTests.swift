import LLMProtocols
import NIOHTTP1
import NIOPosix
import ServiceKit
import Testing

@testable import Gateway
@testable import Providers

@Suite struct RequestTests {
  @Test(arguments: [
    ("/healthz", RequestPath.health), ("/readyz", .readiness), ("/", .unknown), ("/v1", .unknown),
    ("/v1/", .unknown), ("/v2/chat", .unknown), ("/v1/models", .api("models", query: nil)),
    ("/v1/models?a=b?c#d", .api("models", query: "a=b?c")), ("/v1/a/../b", .unknown),
    ("/v1/a/%2e%2E/b", .unknown), ("/v1/a/./b", .unknown), ("/v1//b", .unknown),
    ("/v1/a\\b", .unknown), ("/v1/a%2f..", .unknown), ("/v1/..%2fb", .unknown),
    ("/v1/models/a%2Fb", .api("models/a%2Fb", query: nil)), ("/v1/a%5Cb", .unknown),
    ("/v1/a%zz", .unknown), ("/v1/chat%2Fcompletions", .unknown),
    ("/v1/realtime%2fsessions", .unknown), ("/v1/deployments/m/chat/completions", .unknown),
    ("/v1/Engines/m/completions", .unknown),
    ("/v1/chat/%63ompletions", .api("chat/completions", query: nil)),
    ("/v1/models/ft:a", .api("models/ft:a", query: nil)),
    ("/v1/files/a%20b", .api("files/a%20b", query: nil)),
    ("/v1/files/a..b", .api("files/a..b", query: nil)),
  ])
  func parsesRequestTargets(_ target: String, _ path: RequestPath) {
    #expect(RequestPath(target) == path)
  }

  @Test func filtersRequestHeaders() {
    let headers: HTTPHeaders = [
      "Host": "h", "Authorization": "Bearer client", "api-key": "k", "Cookie": "c",
      "Content-Type": "application/json", "Content-Length": "3", "Connection": "x-hop, close",
      "X-Hop": "1", "X-Forwarded-For": "1.2.3.4", "X-Auth-Request-User": "u",
      "Cortex-Mode": "true", "Accept-Encoding": "gzip", "OpenAI-Beta": "b",
      "Idempotency-Key": "i", "X-Stainless-Lang": "python", "Last-Event-ID": "e",
    ]
    #expect(
      ForwardedHeaders.toProvider(headers).map(\.name) == [
        "Content-Type", "OpenAI-Beta", "Idempotency-Key", "X-Stainless-Lang",
      ])
  }

  @Test func filtersResponseHeaders() {
    let headers: HTTPHeaders = [
      "Content-Type": "application/json", "Transfer-Encoding": "chunked", "Set-Cookie": "c",
      "x-ratelimit-limit-tokens": "1", "openai-processing-ms": "5", "Retry-After": "2",
      "x-request-id": "theirs", "Connection": "keep-alive", "request-id": "theirs",
      "anthropic-ratelimit-tokens-limit": "1", "anthropic-organization-id": "o",
    ]
    #expect(
      ForwardedHeaders.toClient(headers).map(\.name) == [
        "Content-Type", "openai-processing-ms", "Retry-After",
      ])
  }

  @Test func keepsAValidRequestID() {
    #expect(RequestID.make(from: "mine-1") == "mine-1")
    for bad in [nil, "", "a b", "a\nb", "ä", String(repeating: "x", count: 129)] {
      let id = RequestID.make(from: bad)
      #expect(id.hasPrefix("req_") && id.utf8.count == 36)
    }
    #expect(RequestID.make(from: nil) != RequestID.make(from: nil))
  }

  @Test func providerMatchesModelPatterns() {
    var provider = ProviderConfiguration(name: "p", baseURL: "http://h")
    #expect(provider.serves(nil) && provider.serves("any"))
    provider.models = ["a", "b*"].compactMap(ModelPattern.init)
    #expect(provider.serves("a") && provider.serves("bc") && !provider.serves("c"))
    #expect(provider.serves(nil))
  }

  @Test(arguments: [
    (ProviderConfiguration.Style.openai, "chat/completions", nil, "/base/chat/completions"),
    (.openai, "models", "a=b", "/base/models?a=b"),
    (
      .azure, "chat/completions", nil,
      "/base/openai/deployments/my%20model/chat/completions?api-version=2024-10-21"
    ),
    (.azure, "models", "a=b", "/base/openai/models?a=b&api-version=2024-10-21"),
    (.azure, "responses", nil, "/base/openai/v1/responses"),
    (
      .azure, "audio/transcriptions", nil,
      "/base/openai/deployments/my%20model/audio/transcriptions?api-version=2024-10-21"
    ),
  ])
  func buildsProviderTargets(
    _ style: ProviderConfiguration.Style, _ path: String, _ query: String?, _ target: String
  ) throws {
    var configuration = ProviderConfiguration(name: "p", baseURL: "https://host/base/")
    configuration.style = style
    let provider = try Provider(
      configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton)
    let call = ProviderCall(
      method: .POST, endpoint: Endpoint(path: path), path: path, query: query,
      model: "my model")
    #expect(provider.target(of: call) == target)
  }

  @Test func rejectsInvalidBaseURLs() {
    for url in ["", "host", "ftp://host", "http://", "http://h?x", "http://u@h"] {
      #expect(throws: FatalError.self) {
        try Provider(
          ProviderConfiguration(name: "p", baseURL: url),
          eventLoopGroup: MultiThreadedEventLoopGroup.singleton)
      }
    }
  }
}
