import Core
import Crypto
import FoundationEssentials
import JSON
import Logging
import ServiceKit
import Synchronization
import TestSupport

@testable import Accounting

/// An issuer with a discovery document, whose tokens are signed without the library that verifies them.
final class ScriptedIssuer: Sendable {
  struct State {
    /// The IDs of the published keys.
    var published = ["first"]
    var others: [JSONValue] = []
    var isDown = false
    var discoveryHangs = false
    /// Where the key set is. An earlier path keeps the first key.
    var path = "/keys"
    /// How often anything was requested, and how often the key set was.
    var requests = 0
    var fetches = 0
  }

  let name: String
  let time = ManualTime()
  let state = Observed(State())
  private let secrets = ["first", "second"].reduce(into: [:]) { $0[$1] = P256.Signing.PrivateKey() }

  init(name: String = "https://issuer.example") { self.name = name }

  func rules(userClaim: String = "sub", teamClaim: String? = "groups") -> ClaimRules {
    ClaimRules(issuer: name, audiences: ["cortex"], userClaim: userClaim, teamClaim: teamClaim)
  }

  /// Runs `body` with this as the only issuer.
  func withVerifier(teamClaim: String? = "groups", _ body: (TokenIssuers) async throws -> Void)
    async throws
  {
    try await Self.withVerifiers([(self, rules(teamClaim: teamClaim))], body)
  }

  /// Runs `body` with verifiers that have tried to load their keys once.
  static func withVerifiers(
    _ issuers: [(ScriptedIssuer, ClaimRules)], _ body: (TokenIssuers) async throws -> Void
  ) async throws {
    let verifiers = try issuers.map { issuer, rules in
      let source = try KeySetSource(issuer: issuer.name, location: nil) {
        try await issuer.respond(to: $0)
      }
      return TokenVerifier(rules: rules, source: source, time: issuer.time, logger: .silent)
    }
    try await withThrowingTaskGroup(of: Void.self) { group in
      for verifier in verifiers { group.addTask { try await verifier.keys.run() } }
      defer { group.cancelAll() }
      while verifiers.contains(where: { $0.keys.current == nil && $0.failure == nil }) {
        try await Task.sleep(for: .milliseconds(1))
      }
      try await body(TokenIssuers(verifiers))
    }
  }

  /// Returns a token that is valid for two hours, unless `changes` or `header` say otherwise. Null removes a claim.
  func token(_ changes: JSONValue = [:], key: String = "first", header: JSONValue? = nil) throws
    -> String
  {
    var claims: JSONValue = [
      "iss": .string(name), "aud": "cortex", "sub": "ada", "exp": seconds(7200),
    ]
    for member in changes.object?.members ?? [] {
      claims[member.key] = member.value == .null ? nil : member.value
    }
    let header = header ?? ["alg": "ES256", "kid": .string(key)]
    let content = "\(Base64URL.encode(header.encoded)).\(Base64URL.encode(claims.encoded))"
    let signature = try secrets[key]?.signature(for: Data(content.utf8)).rawRepresentation
    return "\(content).\(Base64URL.encode(signature ?? Data()))"
  }

  /// A Unix time that is this many seconds from now.
  func seconds(_ offset: Int) -> JSONValue { .number("\(time.unixSeconds + offset)") }

  func publicKey(_ id: String) -> JSONValue {
    let point = secrets[id]?.publicKey.rawRepresentation ?? Data()
    return [
      "kty": "EC", "crv": "P-256", "kid": .string(id),
      "x": .string(Base64URL.encode(point.prefix(32))),
      "y": .string(Base64URL.encode(point.suffix(32))),
    ]
  }

  private func respond(to url: ServerURL) async throws -> [UInt8] {
    let isDiscovery = url.path == "/.well-known/openid-configuration"
    let current = state.update { state in
      state.requests += 1
      if !isDiscovery { state.fetches += 1 }
      return state
    }
    if current.isDown { throw FatalError("the issuer is down") }
    guard isDiscovery else {
      let ids = url.path == current.path ? current.published : ["first"]
      return (["keys": .array(current.others + ids.map(publicKey))] as JSONValue).encoded
    }
    if current.discoveryHangs { try await Task.sleep(for: .seconds(3600)) }
    return
      (["issuer": .string(name), "jwks_uri": .string(name + current.path)] as JSONValue)
      .encoded
  }
}
