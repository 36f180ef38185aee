import FoundationEssentials
import JSON
import SwiftASN1
import X509

/// The contents of the Secret of self-managed certificates.
struct CertificateSet: Sendable, Equatable {
  /// A certificate and its private key.
  struct Pair: Sendable, Equatable {
    let certificate: Certificate
    let key: Certificate.PrivateKey
  }

  /// A replaced CA that stays in the trust bundle, because a replica may still serve its leaf.
  struct PreviousAuthority: Sendable, Equatable {
    let certificate: Certificate
    var trustedUntil: Date
  }

  /// Why the data of a Secret is not a certificate set.
  struct Invalid: Error, Equatable {
    let reason: String
  }

  var authority: Pair
  var leaf: Pair
  /// Each CA signed by its predecessor, newest first. They let a client with an old trust bundle
  /// verify the leaf.
  var crossCertificates: [Certificate] = []
  /// Newest first. They let a client with this trust bundle verify an old leaf.
  var previousAuthorities: [PreviousAuthority] = []
}

extension CertificateSet {
  /// Parses and verifies the data of a Secret.
  init(data: [String: String]) throws(Invalid) {
    let bundle = try Self.parse("ca.crt", in: data, Self.certificates)
    let chain = try Self.parse("tls.crt", in: data, Self.certificates)
    let times = try Self.parse("ca.json", in: data) {
      try JSONValue(parsing: $0)["previousTrustedUntil"]?.array?.compactMap(\.integer)
    }
    authority = try Self.pair(bundle[0], key: "ca.key", in: data)
    leaf = try Self.pair(chain[0], key: "tls.key", in: data)
    crossCertificates = Array(chain.dropFirst())
    previousAuthorities = zip(bundle.dropFirst(), times).map {
      PreviousAuthority(certificate: $0, trustedUntil: Date(timeIntervalSince1970: Double($1)))
    }
    guard times.count == bundle.count - 1 else {
      throw Invalid(reason: "ca.json does not match ca.crt")
    }
    let signatures = [(chain[0], bundle[0])] + zip(chain, chain.dropFirst())
    guard signatures.allSatisfy({ $1.publicKey.isValidSignature($0.signature, for: $0) }) else {
      throw Invalid(reason: "tls.crt is not a chain that ca.crt has signed")
    }
  }

  /// Returns the set as the data of a Secret.
  func data() throws -> [String: String] {
    let times = previousAuthorities.map { String(Int($0.trustedUntil.timeIntervalSince1970)) }
    return [
      "ca.crt": try trustBundle(),
      "ca.key": try authority.key.serializeAsPEM().pemString + "\n",
      "ca.json": "{\"previousTrustedUntil\":[\(times.joined(separator: ","))]}",
      "tls.crt": try chain(),
      "tls.key": try leafKey(),
    ]
  }

  /// Returns the CAs that clients should trust, in PEM form.
  func trustBundle() throws -> String {
    try Self.pem([authority.certificate] + previousAuthorities.map(\.certificate))
  }

  /// Returns the certificates that the server presents, in PEM form.
  func chain() throws -> String { try Self.pem([leaf.certificate] + crossCertificates) }

  /// Returns the server's private key in PEM form.
  func leafKey() throws -> String { try leaf.key.serializeAsPEM().pemString + "\n" }

  /// Whether one of the CAs in `trustBundle` has signed a certificate of `chain`. Both are in PEM form.
  static func trustBundle(_ trustBundle: String, hasSigned chain: String) -> Bool {
    let served = (try? certificates(chain)) ?? []
    // The bundle comes from a Pod, which could have any number.
    return ((try? certificates(trustBundle)) ?? []).prefix(16).contains { authority in
      served.contains { authority.publicKey.isValidSignature($0.signature, for: $0) }
    }
  }

  private static func pem(_ certificates: [Certificate]) throws -> String {
    try certificates.map { try $0.serializeAsPEM().pemString + "\n" }.joined()
  }

  /// Returns `nil` instead of an empty array.
  private static func certificates(_ pem: String) throws -> [Certificate]? {
    let documents = try PEMDocument.parseMultiple(pemString: pem)
    return documents.isEmpty ? nil : try documents.map { try Certificate(pemDocument: $0) }
  }

  private static func pair(
    _ certificate: Certificate, key name: String, in data: [String: String]
  ) throws(Invalid) -> Pair {
    let key = try parse(name, in: data) { try Certificate.PrivateKey(pemEncoded: $0) }
    guard key.publicKey == certificate.publicKey else {
      throw Invalid(reason: "\(name) does not belong to its certificate")
    }
    return Pair(certificate: certificate, key: key)
  }

  private static func parse<Value>(
    _ name: String, in data: [String: String], _ parse: (String) throws -> Value?
  ) throws(Invalid) -> Value {
    guard let text = data[name] else { throw Invalid(reason: "\(name) is missing") }
    // The parser's error is dropped, because it could quote a key.
    guard let value = try? parse(text) else { throw Invalid(reason: "\(name) cannot be parsed") }
    return value
  }
}
