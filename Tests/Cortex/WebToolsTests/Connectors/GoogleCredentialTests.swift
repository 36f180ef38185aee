import Agent
import Core
import JSON
import NIOHTTP1
import TestSupport
import Testing
import WebTools

@Suite struct GoogleCredentialTests {
  private static let link = "https://docs.google.com/document/d/1AbCdEfGhIj"
  private static let file = "/drive/v3/files/1AbCdEfGhIj"
  private let google: FakeGoogle

  init() throws {
    google = try FakeGoogle()
    google.state.update {
      $0.files["1AbCdEfGhIj"] = .init(
        metadata: #""name": "Plan", "mimeType": "application/vnd.google-apps.document""#,
        contents: ["text/markdown": Array("Text".utf8)])
    }
  }

  @Test func cachesATokenUntilAMinuteBeforeExpiry() async throws {
    let connector = try google.connector(google.client)
    for (seconds, tokens) in [(0, 1), (3538, 1), (1, 2), (3600, 3)] as [(Int64, Int)] {
      google.time.advance(by: .seconds(seconds))
      _ = try await connector.open(Self.link)
      #expect(google.state.current.forms.count == tokens)
    }
  }

  @Test func concurrentCallersShareOneTokenRequest() async throws {
    let connector = try google.connector(google.client)
    try await withThrowingTaskGroup(of: Void.self) { group in
      for _ in 0..<20 { group.addTask { _ = try await connector.open(Self.link) } }
      try await group.waitForAll()
    }
    #expect(google.state.current.forms.count == 1)
  }

  @Test func aTokenThatWasRevokedIsReplaced() async throws {
    let connector = try google.connector(google.client)
    _ = try await connector.open(Self.link)
    google.state.update { $0.tokens = [:] }
    _ = try await connector.open(Self.link)
    #expect(google.state.current.forms.count == 2)
    let body = #"{"error": {"code": 401}}"#
    google.state.update { $0.errorOverrides[Self.file] = (401, [:], body) }
    #expect(try await connector.failure(of: Self.link).contains("rejected the credentials"))
    #expect(google.state.current.forms.count == 3)
  }

  @Test func supportsRefreshTokens() async throws {
    let credentials = GoogleCredentials.refreshToken("1//r", clientID: "id", clientSecret: "s&=")
    #expect(
      try await google.connector(google.client, credentials).open(Self.link).text.hasSuffix("Text"))
    let wrong = GoogleCredentials.refreshToken("1//geheim", clientID: "id", clientSecret: "geheim")
    let failure = try await google.connector(google.client, wrong).failure(of: Self.link)
    #expect(
      failure == "Google rejected the credentials (invalid_grant): "
        + "the operator must renew them.")
  }

  @Test(
    arguments: [
      ("type", "authorized_user", #"is not "service_account""#),
      ("client_email", nil, "client_email"),
      ("private_key", "geheim", "private_key"), ("private_key", nil, "private_key"),
      ("token_uri", "geheim", "token_uri"), ("token_uri", nil, "token_uri"),
    ] as [(String, String?, String)])
  func rejectsAKeyWithAnInvalidField(field: String, value: String?, text: String) throws {
    let file = google.keyFile([field: value.map { .string($0) }])
    let problem = try #require(
      #expect(throws: GoogleServiceAccount.ValidationError.self) {
        try GoogleServiceAccount(parsing: file)
      })
    #expect(problem.description.contains(text), "\(problem)")
    #expect(!problem.description.contains("geheim"))
  }

  @Test func rejectsAMalformedKeyFile() {
    for text in ["", "[]", "-----BEGIN PRIVATE KEY-----"] {
      #expect(throws: GoogleServiceAccount.ValidationError.self) {
        try GoogleServiceAccount(parsing: Array(text.utf8))
      }
    }
  }

  // MARK: Refusals

  @Test(arguments: [
    (403, "userRateLimitExceeded", "Try again in 20 seconds."),
    (429, "", "Try again in 20 seconds."),
    (403, "exportSizeLimitExceeded", "no more than 10 MB"),
    (403, "accessNotConfigured", "not enabled"),
    (403, "insufficientFilePermissions", "not shared with \(FakeGoogle.email)"),
    (404, "notFound", "not shared with"), (500, "", "server error (500)"),
    (400, "badRequest", "refused (400): Why."), (200, "", "unexpected JSON"),
  ])
  func explainsAPIErrors(status: Int, reason: String, text: String) async throws {
    let body = #"{"error": {"message": "Why.", "errors": [{"reason": "\#(reason)"}]}}"#
    google.state.update { $0.errorOverrides[Self.file] = (status, ["retry-after": "20"], body) }
    let failure = try await google.failure(of: Self.link)
    #expect(failure.contains(text), "\(failure)")
  }

  @Test(arguments: [
    (200, "{}", "unexpected JSON"), (200, "<html>", "invalid JSON"),
    (503, "", "server error (503)"),
    (200, #"{"access_token": "a\r\nb: c", "expires_in": 5}"#, "unexpected JSON"),
    (429, "", "Try again"), (400, "[]", "(400)"),
  ])
  func rejectsMalformedTokenResponses(status: Int, body: String, text: String) async throws {
    google.state.update { $0.errorOverrides["/token"] = (status, [:], body) }
    let failure = try await google.failure(of: Self.link)
    #expect(failure.contains(text), "\(failure)")
  }

  @Test(arguments: ["", "<html>", "[]", "{}", #"{"name": 5}"#, #"{"sheets": 1, "files": 2}"#])
  func rejectsMalformedResponses(body: String) async throws {
    let types = ["folder", "spreadsheet", "shortcut"].map { "application/vnd.google-apps.\($0)" }
    google.state.update { state in
      for (index, type) in types.enumerated() {
        state.files["abcdefghi\(index)"] = .init(metadata: #""name": "x", "mimeType": "\#(type)""#)
        state.errorOverrides["/v4/spreadsheets/abcdefghi\(index)"] = (200, [:], body)
      }
      state.errorOverrides["/drive/v3/files"] = (200, [:], body)
      state.errorOverrides[Self.file] = (200, [:], body)
    }
    for id in ["abcdefghi0", "abcdefghi1", "abcdefghi2", "1AbCdEfGhIj"] {
      _ = try await google.failure(of: "https://drive.google.com/open?id=\(id)")
    }
  }
}
