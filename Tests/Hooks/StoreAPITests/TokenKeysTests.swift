import Crypto
import CryptoExtras
import FoundationEssentials
import JSON
import Kubernetes
import Testing

@testable import StoreAPI

@Suite struct TokenKeysTests {
  private struct Signer {
    let key: JSONValue
    let sign: ([UInt8]) throws -> Data
  }

  private static func encode(_ bytes: some Sequence<UInt8>) -> String {
    Data(bytes).base64EncodedString().replacing("+", with: "-").replacing("/", with: "_")
      .replacing("=", with: "")
  }

  private static func signer(_ algorithm: String) throws -> Signer {
    func key(_ point: Data) -> JSONValue {
      [
        "alg": .string(algorithm), "x": .string(encode(point.prefix(point.count / 2))),
        "y": .string(encode(point.suffix(point.count / 2))),
      ]
    }
    switch algorithm {
    case "ES256":
      let secret = P256.Signing.PrivateKey()
      return Signer(key: key(secret.publicKey.rawRepresentation)) {
        try secret.signature(for: $0).rawRepresentation
      }
    case "ES384":
      let secret = P384.Signing.PrivateKey()
      return Signer(key: key(secret.publicKey.rawRepresentation)) {
        try secret.signature(for: $0).rawRepresentation
      }
    case "ES512":
      let secret = P521.Signing.PrivateKey()
      return Signer(key: key(secret.publicKey.rawRepresentation)) {
        try secret.signature(for: $0).rawRepresentation
      }
    default:
      let secret = try _RSA.Signing.PrivateKey(keySize: .bits2048)
      let parts = try secret.publicKey.getKeyPrimitives()
      let key: JSONValue = [
        "alg": "RS256", "n": .string(encode(parts.modulus)),
        "e": .string(encode(parts.publicExponent)),
      ]
      return Signer(key: key) {
        try secret.signature(for: $0, padding: .insecurePKCS1v1_5).rawRepresentation
      }
    }
  }

  private static func content(namespace: String) -> String {
    let claims = #"{"aud":["a"],"iat":1,"exp":2,"kubernetes.io":{"namespace":"\#(namespace)"}}"#
    return "e30." + encode(claims.utf8)
  }

  @Test(arguments: ["RS256", "ES256", "ES384", "ES512"])
  func acceptsOnlyWhatOneOfTheKeysHasSigned(_ algorithm: String) throws {
    let signer = try Self.signer(algorithm)
    let unrelated = try Self.signer("ES256").key
    let keys = TokenKeys([["alg": "other"], ["alg": "ES256"], unrelated, signer.key])
    let content = Self.content(namespace: "a")
    let signature = Self.encode(try signer.sign(Array(content.utf8)))
    let token = try #require(ServiceAccountToken("\(content).\(signature)"))
    #expect(token.namespace == "a")
    #expect(keys.hasSigned(token))
    #expect(!TokenKeys([unrelated]).hasSigned(token))
    for text in ["\(Self.content(namespace: "b")).\(signature)", "\(content).AAAA"] {
      #expect(!keys.hasSigned(try #require(ServiceAccountToken(text))))
    }
  }
}
