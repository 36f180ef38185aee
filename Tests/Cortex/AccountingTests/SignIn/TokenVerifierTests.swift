import Core
import JSON
import LLMProtocols
import TestSupport
import Testing

@testable import Accounting

@Suite(.timeLimit(.minutes(5))) struct TokenVerifierTests {
  private let issuer = ScriptedIssuer()

  /// Returns the user's name, or the status and the message of the refusal.
  private func outcome(_ token: String, _ verifier: TokenIssuers) async -> String {
    do { return try await verifier.verify(token).name } catch {
      return "\(error.status) \(error.error.message)"
    }
  }

  /// Waits until the next sleep ends after `duration`, and ends it.
  private func endSleep(of duration: Duration) async throws {
    let due = issuer.time.now + duration
    while issuer.time.nextAlarm != due { try await Task.sleep(for: .milliseconds(1)) }
    issuer.time.advance(to: due)
  }

  /// Advances the clock to the service's next load, and waits for the end of that.
  private func waitForLoad(after duration: Duration) async throws {
    try await endSleep(of: duration)
    while issuer.time.nextAlarm ?? .zero < issuer.time.now + .seconds(60) {
      try await Task.sleep(for: .milliseconds(1))
    }
  }

  @Test func refusesEachWrongClaimWithoutADownload() async throws {
    let cases: [(JSONValue, String)] = [
      (["exp": issuer.seconds(0)], "has expired"), (["exp": .null], "no expiry"),
      (["exp": "never"], "no expiry"), (["exp": .number("1e999")], "no expiry"),
      (["nbf": issuer.seconds(6)], "not valid yet"), (["nbf": "now"], "not valid yet"),
      (["iss": "https://issuer.example/"], "issuer"), (["iss": .null], "issuer"),
      (["iss": ["https://issuer.example"]], "issuer"), (["aud": "cortex-2"], "audience"),
      (["aud": .null], "audience"), (["aud": []], "audience"), (["sub": .null], "claim sub"),
      (["sub": ""], "claim sub"), (["sub": "a\nb"], "claim sub"), (["sub": ["ada"]], "claim sub"),
      (["sub": "ada "], "claim sub"),
    ]
    try await issuer.withVerifier { verifier throws in
      for (changes, reason) in cases {
        let found = await outcome(try issuer.token(changes), verifier)
        #expect(found.hasPrefix("401"), "\(changes)")
        #expect(found.contains(reason), "\(changes)")
      }
      let valid = try issuer.token(["aud": ["other", "cortex"], "nbf": issuer.seconds(5)])
      #expect(await outcome(valid, verifier) == "ada")
      #expect(issuer.state.current.fetches == 1)
    }
  }

  @Test func onlyThePublishedKeyAndItsAlgorithmCount() async throws {
    let headers: [JSONValue] = [
      ["alg": "none"], ["alg": "HS256", "kid": "first"], ["alg": "ES384", "kid": "first"],
      ["kid": "first"],
      ["alg": "ES256", "kid": "unknown"], ["alg": "ES256", "kid": "first", "crit": ["x"]],
    ]
    try await issuer.withVerifier { verifier throws in
      let valid = try issuer.token()
      let forged =
        try headers.map { try issuer.token(header: $0) } + [
          issuer.token(key: "second", header: ["alg": "ES256", "kid": "first"]),
          issuer.token(key: "none", header: ["alg": "ES256", "kid": "first"]), valid + ".",
          valid + "==",
          issuer.token(["groups": .string(String(repeating: "x", count: 16 << 10))]),
        ]
      for token in forged { #expect(await outcome(token, verifier).hasPrefix("401")) }
      #expect(await outcome(valid, verifier) == "ada")
      #expect(try await outcome(issuer.token(header: ["alg": "ES256"]), verifier) == "ada")
    }
  }

  @Test(
    arguments: [
      ["use": "enc"], ["key_ops": ["encrypt"]], ["alg": "ES384"], ["kty": "oct"], ["x": "AA"],
    ] as [JSONValue])
  func anUnusableKeyIsSkipped(change: JSONValue) async throws {
    var key = issuer.publicKey("second")
    for member in change.object?.members ?? [] { key[member.key] = member.value }
    issuer.state.update { [key] in
      $0.others = [key, "text", ["kty": "RSA", "n": "AQAB", "e": "AQAB"]]
    }
    try await issuer.withVerifier { verifier throws in
      #expect(try await outcome(issuer.token(key: "second"), verifier).hasPrefix("401"))
      #expect(try await outcome(issuer.token(), verifier) == "ada")
    }
  }

  @Test func aNewKeyWorksAtOnceAndUnknownKeysCauseOneFetchAMinute() async throws {
    try await issuer.withVerifier { verifier throws in
      issuer.state.update { $0.published.append("second") }
      let rotated = try issuer.token(key: "second")
      let unknown = try issuer.token(header: ["alg": "ES256", "kid": "third"])
      await withTaskGroup(of: Void.self) { group in
        for _ in 0..<20 { group.addTask { #expect(await outcome(rotated, verifier) == "ada") } }
      }
      for _ in 0..<30 {
        #expect(await outcome(unknown, verifier).hasPrefix("401"))
        issuer.time.advance(by: .seconds(10))
      }
      #expect(issuer.state.current.fetches == 1 + 5)
    }
  }

  @Test func aRememberedTokenEndsWithItsExpiry() async throws {
    try await issuer.withVerifier { verifier throws in
      let token = try issuer.token(["exp": issuer.seconds(30)])
      #expect(await outcome(token, verifier) == "ada")
      issuer.time.advance(by: .seconds(30))
      #expect(await outcome(token, verifier).contains("has expired"))
    }
  }

  @Test func aRememberedTokenOutlastsAnOutageAndEndsWithItsKey() async throws {
    try await issuer.withVerifier { verifier throws in
      let token = try issuer.token()
      #expect(await outcome(token, verifier) == "ada")
      issuer.state.update { $0 = .init(published: ["second"], isDown: true) }
      try await waitForLoad(after: .seconds(3600))
      #expect(verifier.failure?.contains("down") == true)
      #expect(await outcome(token, verifier) == "ada")
      #expect(try await outcome(issuer.token(["sub": "bob"]), verifier) == "bob")
      let requests = issuer.state.current.requests
      #expect(try await outcome(issuer.token(key: "second"), verifier).hasPrefix("503"))
      #expect(issuer.state.current.requests == requests)
      issuer.state.update { $0.isDown = false }
      try await waitForLoad(after: .seconds(60))
      #expect(verifier.failure == nil)
      #expect(await outcome(token, verifier).hasPrefix("401"))
    }
  }

  @Test func aMovedKeySetIsFoundAlthoughTokensKeepCausingFetches() async throws {
    try await issuer.withVerifier { verifier throws in
      issuer.state.update { $0 = .init(path: "/moved") }
      issuer.state.update { $0.published = ["second"] }
      let token = try issuer.token(key: "second")
      for _ in 0..<6 {
        #expect(await outcome(token, verifier).hasPrefix("401"))
        issuer.time.advance(by: .seconds(600))
      }
      #expect(await outcome(token, verifier) == "ada")
    }
  }

  @Test func aWithdrawnKeyGoesWhileTheDiscoveryDocumentHangs() async throws {
    try await issuer.withVerifier { verifier throws in
      let token = try issuer.token()
      #expect(await outcome(token, verifier) == "ada")
      issuer.state.update { $0 = .init(published: ["second"], discoveryHangs: true) }
      try await endSleep(of: .seconds(3600))
      try await waitForLoad(after: .seconds(4))
      #expect(await outcome(token, verifier).hasPrefix("401"))
    }
  }

  @Test func withoutKeysATokenIsNeitherAcceptedNorCalledInvalid() async throws {
    issuer.state.update { $0.isDown = true }
    try await issuer.withVerifier { verifier throws in
      #expect(try await outcome(issuer.token(), verifier).hasPrefix("503"))
    }
  }

  @Test(
    arguments: [
      ("groups", ["groups": ["b", "a"]], ["a", "b"]), ("groups", ["groups": "a"], ["a"]),
      ("groups", ["groups": []], []), ("groups", [:], []), ("groups", ["groups": ""], []),
      ("groups", ["_claim_names": ["groups": "src1"]], []),
      ("groups", ["groups": [7, "a", " b"]], ["a"]),
      ("kubernetes.io.namespace", ["kubernetes.io": ["namespace": "a"]], ["a"]),
      ("a.b.c.d", ["a.b": ["x": "no"], "a": ["b": ["c.d": "a"]]], ["a"]),
      ("realm.roles", ["realm": ["roles": ["a"]]], ["a"]),
      ("https://example.com/team", ["https://example.com/team": "a"], ["a"]),
    ] as [(String, JSONValue, [String])])
  func readsTeams(claim: String, claims: JSONValue, teams: [String]) async throws {
    try await issuer.withVerifier(teamClaim: claim) { verifier in
      let user = try await verifier.verify(issuer.token(claims))
      #expect(user.teams == teams)
    }
  }
}
