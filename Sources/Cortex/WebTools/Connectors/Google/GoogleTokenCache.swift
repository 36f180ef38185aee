import Agent
import Core
import JSON
import NIOHTTP1

/// Fetches OAuth access tokens for Google's APIs on demand, and caches them until a minute before
/// they expire. Concurrent callers share one request.
actor GoogleTokenCache {
  private struct Token: Sendable {
    let accessToken: String
    /// The expiry, in seconds since 1970.
    let expiresAt: Int64
  }

  private let service: ServiceAPI
  private let credentials: GoogleCredentials
  private let time: any TimeSource
  private var current: Token?
  private var refresh: Task<Token, any Error>?

  /// The base URL of `service` is the endpoint for refresh tokens. A service account names its own.
  init(
    _ service: ServiceAPI, _ credentials: GoogleCredentials, time: any TimeSource
  ) {
    self.service = service
    self.credentials = credentials
    self.time = time
  }

  func token() async throws -> String {
    if let current, time.unixSeconds < current.expiresAt - 60 { return current.accessToken }
    if let refresh { return try await refresh.value.accessToken }
    // Unstructured, because all waiters share it. The request's timeout bounds it.
    let task = Task { try await fetchToken() }
    refresh = task
    defer { refresh = nil }
    let token = try await task.value
    current = token
    return token.accessToken
  }

  /// Drops a token that Google rejected before its expiry.
  func invalidate(_ token: String) {
    if current?.accessToken == token { current = nil }
  }

  private func fetchToken() async throws -> Token {
    let (address, fields) = try request()
    let response = try await service.send(
      WebRequest(
        .POST, address, headers: ["content-type": "application/x-www-form-urlencoded"],
        body: Array(ServiceAPI.form(fields).utf8), limit: 64 << 10, timeout: .seconds(10),
        redirects: 0))
    if response.status == 429 { throw service.rateLimited(for: response.retryAfter) }
    if response.status >= 500 { throw service.serverError(response) }
    let payload = try service.json(response)
    guard response.status == 200 else {
      let code = (payload["error"]?.string ?? "\(response.status)").oneLine(to: 100)
      throw ToolError(
        "Google rejected the credentials (\(code)): the operator must renew them."
      )
    }
    guard let value = payload["access_token"]?.string, !value.isEmpty,
      value.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f })
    else { throw service.unexpectedResponse }
    let seconds = min(max(payload["expires_in"]?.integer ?? 0, 0), 86_400)
    return Token(accessToken: value, expiresAt: Int64(time.unixSeconds) + Int64(seconds))
  }

  private func request() throws -> (WebAddress, [(String, String)]) {
    switch credentials {
    case .serviceAccount(let account):
      return (
        account.tokens,
        [
          ("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer"),
          ("assertion", try account.assertion(at: Int64(time.unixSeconds))),
        ]
      )
    case .refreshToken(let token, let clientID, let clientSecret):
      // RFC 6749, section 6.
      return (
        service.base,
        [
          ("grant_type", "refresh_token"), ("refresh_token", token), ("client_id", clientID),
          ("client_secret", clientSecret),
        ]
      )
    }
  }
}
