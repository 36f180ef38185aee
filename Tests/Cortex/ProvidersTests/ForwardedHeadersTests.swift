import NIOHTTP1
import Testing

@testable import Providers

@Suite struct ForwardedHeadersTests {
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
}
