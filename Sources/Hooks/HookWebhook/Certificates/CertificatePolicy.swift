import Crypto
import FoundationEssentials
import X509

/// Decides when self-managed certificates change, and issues them. It does no I/O and reads no
/// clock. `docs/how-to/certificates.md` describes the rotation.
struct CertificatePolicy: Sendable {
  /// The values of the Secret's `rotate` annotation.
  enum Request: String {
    /// Replace the CA.
    case now
    /// Replace the CA, and remove all earlier ones from the trust bundle after a short delay.
    case revoke
  }

  /// A change to the Secret.
  enum Change: Equatable {
    /// Issue an unrelated CA and a leaf.
    case create
    /// Replace the CA of this set with one that it cross-signs.
    case rotate(CertificateSet, revokes: Bool)
    /// Cross-sign a set that a replica created without knowing its predecessor.
    case link(CertificateSet, predecessor: CertificateSet)
    /// Issue a new leaf.
    case renew(CertificateSet)
    /// Only remove cross-certificates and previous CAs that are no longer needed.
    case prune(CertificateSet)
  }

  /// How many cross-certificates and previous CAs are kept.
  static let historyLimit = 8
  /// How far certificates are backdated, for clients whose clocks are behind.
  static let clockSkew: TimeInterval = 3600
  /// How long replicas have to load the new leaf after ``Request/revoke``.
  static let revocationDelay: TimeInterval = 60

  let service: String
  let namespace: String
  /// At least ten times `leafLifetime`, so that no leaf outlives its CA.
  let authorityLifetime: TimeInterval
  let leafLifetime: TimeInterval

  /// Returns the change that the Secret needs, if any.
  ///
  /// - Parameters:
  ///   - stored: The contents of the Secret; `nil` if it does not exist.
  ///   - remembered: The last contents that this replica accepted.
  func change(
    stored: CertificateSet?, remembered: CertificateSet?, request: Request?, now: Date
  ) -> Change? {
    guard let stored else { return remembered.map { .rotate($0, revokes: false) } ?? .create }
    if let remembered, stored.crossCertificates.isEmpty, stored.authority != remembered.authority,
      remembered.authority.certificate.notValidAfter > now
    {
      return .link(stored, predecessor: remembered)
    }
    if request != nil || stored.authority.certificate.notValidAfter < now + authorityLifetime / 10 {
      return .rotate(stored, revokes: request == .revoke)
    }
    let leaf = stored.leaf.certificate
    if leaf.notValidAfter < now + leafLifetime / 3
      || (try? leaf.extensions.subjectAlternativeNames) != names
    {
      return .renew(stored)
    }
    return Self.pruned(stored, now: now) == stored ? nil : .prune(stored)
  }

  /// Returns the new contents of the Secret.
  func apply(_ change: Change, now: Date) throws -> CertificateSet {
    var set: CertificateSet
    switch change {
    case .create:
      set = try newSet(now: now)
    case .rotate(let predecessor, let revokes):
      set = try Self.linking(newSet(now: now), to: predecessor, now: now)
      for index in set.previousAuthorities.indices where revokes {
        let limit = min(set.previousAuthorities[index].trustedUntil, now + Self.revocationDelay)
        set.previousAuthorities[index].trustedUntil = limit
      }
    case .link(let stored, let predecessor):
      set = try Self.linking(stored, to: predecessor, now: now)
    case .renew(let stored):
      set = stored
      set.leaf = try newLeaf(signedBy: stored.authority, now: now)
    case .prune(let stored):
      set = stored
    }
    return Self.pruned(set, now: now)
  }

  private var names: SubjectAlternativeNames {
    let suffixes = ["", ".\(namespace)", ".\(namespace).svc", ".\(namespace).svc.cluster.local"]
    return SubjectAlternativeNames(suffixes.map { .dnsName(service + $0) })
  }

  private static func pruned(_ set: CertificateSet, now: Date) -> CertificateSet {
    var set = set
    set.crossCertificates = Array(
      set.crossCertificates.prefix { $0.notValidAfter > now }.prefix(historyLimit))
    set.previousAuthorities = Array(
      set.previousAuthorities.filter { $0.trustedUntil > now }.prefix(historyLimit))
    return set
  }

  private static func linking(
    _ set: CertificateSet, to predecessor: CertificateSet, now: Date
  ) throws -> CertificateSet {
    let new = set.authority.certificate
    let old = predecessor.authority.certificate
    guard old.notValidAfter > now else { return set }
    let cross = try authorityCertificate(
      subject: new.subject, key: new.publicKey, issuer: old.subject,
      issuerKey: predecessor.authority.key, now: now, expiry: old.notValidAfter)
    // A replica that cannot reach the API server serves the old leaf until it expires.
    let previous = CertificateSet.PreviousAuthority(
      certificate: old, trustedUntil: predecessor.leaf.certificate.notValidAfter)
    var set = set
    set.crossCertificates = [cross] + predecessor.crossCertificates
    set.previousAuthorities = [previous] + predecessor.previousAuthorities
    return set
  }

  private func newSet(now: Date) throws -> CertificateSet {
    let key = Certificate.PrivateKey(P256.Signing.PrivateKey())
    // Verifiers find an issuer by its name, so each CA needs its own.
    let name = try DistinguishedName {
      OrganizationName(service)
      CommonName("CA \(String(UInt64.random(in: 0 ... .max), radix: 16))")
    }
    let certificate = try Self.authorityCertificate(
      subject: name, key: key.publicKey, issuer: name, issuerKey: key, now: now,
      expiry: now + authorityLifetime)
    let authority = CertificateSet.Pair(certificate: certificate, key: key)
    return CertificateSet(authority: authority, leaf: try newLeaf(signedBy: authority, now: now))
  }

  private static func authorityCertificate(
    subject: DistinguishedName, key: Certificate.PublicKey, issuer: DistinguishedName,
    issuerKey: Certificate.PrivateKey, now: Date, expiry: Date
  ) throws -> Certificate {
    try Certificate(
      version: .v3, serialNumber: Certificate.SerialNumber(), publicKey: key,
      notValidBefore: now - clockSkew, notValidAfter: expiry, issuer: issuer, subject: subject,
      extensions: Certificate.Extensions {
        // A path length limit would exclude the cross-certificates of later CAs.
        Critical(BasicConstraints.isCertificateAuthority(maxPathLength: nil))
        Critical(KeyUsage(keyCertSign: true))
        SubjectKeyIdentifier(hash: key)
        identifier(ofIssuer: issuerKey)
      },
      issuerPrivateKey: issuerKey)
  }

  private func newLeaf(
    signedBy authority: CertificateSet.Pair, now: Date
  ) throws -> CertificateSet.Pair {
    let key = Certificate.PrivateKey(P256.Signing.PrivateKey())
    let certificate = try Certificate(
      version: .v3, serialNumber: Certificate.SerialNumber(), publicKey: key.publicKey,
      notValidBefore: now - Self.clockSkew, notValidAfter: now + leafLifetime,
      issuer: authority.certificate.subject, subject: DistinguishedName { CommonName(service) },
      extensions: Certificate.Extensions {
        Critical(BasicConstraints.notCertificateAuthority)
        Critical(KeyUsage(digitalSignature: true))
        try ExtendedKeyUsage([.serverAuth])
        names
        Self.identifier(ofIssuer: authority.key)
      },
      issuerPrivateKey: authority.key)
    return CertificateSet.Pair(certificate: certificate, key: key)
  }

  private static func identifier(ofIssuer key: Certificate.PrivateKey) -> AuthorityKeyIdentifier {
    AuthorityKeyIdentifier(keyIdentifier: SubjectKeyIdentifier(hash: key.publicKey).keyIdentifier)
  }
}
