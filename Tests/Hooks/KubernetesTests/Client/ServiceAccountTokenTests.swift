import Foundation
import JSON
import TestSupport
import Testing

@testable import Kubernetes

@Suite struct ServiceAccountTokenTests {
  private static let claims: JSONValue = ["aud": ["a", "b?>"], "iat": 10, "exp": 20, "jti": "id"]

  private func token(_ payload: [UInt8]) -> ServiceAccountToken? {
    let text = Data(payload).base64EncodedString().replacing("+", with: "-")
      .replacing("/", with: "_").replacing("=", with: "")
    return ServiceAccountToken("e30.\(text).c2ln")
  }

  @Test func readsTheClaimsAndHidesTheText() throws {
    let token = try #require(self.token(Self.claims.encoded))
    #expect(token.id == "id" && token.audiences == ["a", "b?>"] && token.validity == 10...20)
    #expect(!"\(token)".contains("c2ln"))
  }

  @Test func clientsAtOneAddressDifferByTheirServiceAccount() throws {
    func clientID(account: JSONValue, tokenID: JSONValue) throws -> String? {
      var claims = Self.claims
      claims["jti"] = tokenID
      claims["kubernetes.io"] = ["serviceaccount": ["uid": account]]
      let bytes = Array(try #require(token(claims.encoded)).text.utf8)
      let environment = ["KUBERNETES_SERVICE_HOST": "10.96.0.1", "KUBERNETES_SERVICE_PORT": "443"]
      let configuration = KubernetesConfiguration.inCluster(environment: environment) { _ in bytes }
      return try #require(configuration).clientID { _ in bytes }
    }
    #expect(try clientID(account: "a", tokenID: "1") == clientID(account: "a", tokenID: "2"))
    #expect(try clientID(account: "a", tokenID: "1") != clientID(account: "b", tokenID: "1"))
  }

  @Test func refusesImpossibleClaims() {
    for (name, value) in [("aud", nil), ("exp", 9), ("iat", -1), ("exp", "20")]
      as [(String, JSONValue?)]
    {
      var claims = Self.claims
      claims[name] = value
      #expect(token(claims.encoded) == nil, "\(name)")
    }
    for text in ["", "a.b", "a.!.c", "a.b.c.d"] { #expect(ServiceAccountToken(text) == nil) }
  }

  @Test func survivesCorruptedClaims() {
    var random = SeededRandom(seed: 1)
    var accepted = 0
    for _ in 0..<Soak.size(2000, soaking: 200_000) {
      var bytes = Self.claims.encoded
      bytes[Int.random(in: bytes.indices, using: &random)] = random.bytes(1)[0]
      guard let token = token(bytes) else { continue }
      #expect(token.validity.lowerBound >= 0)
      accepted += 1
    }
    #expect(accepted > 20)
  }

  @Test func aReviewNeedsTheAudienceAndAServiceAccount() {
    let status: JSONValue = [
      "authenticated": true, "audiences": ["hook"],
      "user": [
        "username": "system:serviceaccount:demo:default",
        "extra": [
          "authentication.kubernetes.io/pod-name": ["app-0"],
          "authentication.kubernetes.io/pod-uid": ["uid-0"],
        ],
      ],
    ]
    let user = TokenUser(reviewStatus: status, audience: "hook")
    #expect(user?.serviceAccount == "default")
    #expect(user?.pod == ObjectReference(namespace: "demo", name: "app-0", uid: "uid-0"))
    var variants = [JSONValue](repeating: status, count: 5)
    variants[0]["authenticated"] = false
    variants[1]["audiences"] = nil
    variants[2]["audiences"] = ["other"]
    variants[3]["user"]?["extra"] = nil
    variants[4]["user"]?["username"] = "oidc:serviceaccount:demo:default"
    for variant in variants {
      #expect(TokenUser(reviewStatus: variant, audience: "hook")?.pod == nil)
    }
  }
}
