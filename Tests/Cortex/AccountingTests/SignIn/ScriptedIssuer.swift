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

  static let name = "https://issuer.example"

  let time = ManualTime()
  let state = Observed(State())
  private let secrets = ["first", "second"].reduce(into: [:]) { $0[$1] = P256.Signing.PrivateKey() }

  /// Runs `body` with a verifier that has tried to load the keys once.
  func withVerifier(teamClaim: String? = "groups", _ body: (TokenVerifier) async throws -> Void)
    async throws
  {
    let verifier = TokenVerifier(
      rules: ClaimRules(
        issuer: Self.name, audience: "cortex", userClaim: "sub", teamClaim: teamClaim),
      source: try KeySetSource(issuer: Self.name, location: nil) { try await self.respond(to: $0) },
      time: time, logger: .silent)
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { try await verifier.keys.run() }
      defer { group.cancelAll() }
      while verifier.keys.current == nil, verifier.failure == nil {
        try await Task.sleep(for: .milliseconds(1))
      }
      try await body(verifier)
    }
  }

  /// Returns a token that is valid for two hours, unless `changes` or `header` say otherwise. Null removes a claim.
  func token(_ changes: JSONValue = [:], key: String = "first", header: JSONValue? = nil) throws
    -> String
  {
    var claims: JSONValue = [
      "iss": .string(Self.name), "aud": "cortex", "sub": "ada", "exp": seconds(7200),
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
      (["issuer": .string(Self.name), "jwks_uri": .string(Self.name + current.path)] as JSONValue)
      .encoded
  }
}
