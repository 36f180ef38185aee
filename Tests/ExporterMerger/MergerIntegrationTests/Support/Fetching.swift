import AsyncHTTPClient
import LocalServers
import NIOCore

/// Returns the response body, or throws if there is no response.
func fetch(_ url: String) async throws -> String {
  let response = try await HTTPClient.shared.execute(
    HTTPClientRequest(url: url), timeout: .seconds(120))
  return String(buffer: try await response.body.collect(upTo: 64 << 20))
}

/// Retries until a request succeeds or the time is up.
func fetchEventually<Value: Sendable>(
  _ expectation: String, _ check: @escaping @Sendable () async throws -> Value?
) async throws -> Value {
  try await withDeadline(.seconds(120), expectation) {
    while true {
      if let value = try? await check() { return value }
      try await Task.sleep(for: .milliseconds(200))
    }
  }
}
