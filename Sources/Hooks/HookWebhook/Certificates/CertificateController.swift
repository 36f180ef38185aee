import FoundationEssentials
import Kubernetes
import Logging
import ServiceKit
import ServiceLifecycle
import TLS

/// Keeps the Secret, the `caBundle` and the served certificate up to date. Every replica runs one.
///
/// A failure never ends it: the error is logged once, and the last certificate stays in use.
struct CertificateController: Service, CustomStringConvertible {
  private static let interval = Duration.seconds(2)
  /// The interval until the first certificate is served.
  private static let startupInterval = Duration.milliseconds(500)
  /// How long a new replica lets running ones replace a deleted Secret. Only they can cross-sign.
  private static let recreationDelay = Duration.seconds(10)

  private let resources: CertificateResources
  private let policy: CertificatePolicy
  private let annotation: String
  private let certificates: ServingCertificates
  private let cache: CertificateCache
  private let logger: Logger
  private let start = ContinuousClock.now
  /// The last contents of the Secret that were accepted.
  private var remembered: (set: CertificateSet, data: [String: String])?
  private var served: (set: CertificateSet, trustBundle: String)?
  /// Whether the last pass has read the Secret, and found nothing wrong.
  private var isSecretFresh = false

  /// - Parameter annotation: The annotation of the Secret that requests a rotation.
  init(
    resources: CertificateResources, policy: CertificatePolicy, annotation: String,
    certificates: ServingCertificates, cache: CertificateCache, logger: Logger
  ) {
    self.resources = resources
    self.policy = policy
    self.annotation = annotation
    self.certificates = certificates
    self.cache = cache
    self.logger = logger
  }

  var description: String { "certificates" }

  func run() async throws {
    if let cached = cache.read() {
      try? certificates.use(chain: cached.chain, key: cached.key, trustBundle: cached.trustBundle)
    }
    try? await cancelWhenGracefulShutdown {
      var controller = self
      while true {
        let errors = await controller.reconcile()
        try Task.checkCancellation()
        // After a conflict, the next pass reads what the other replica wrote.
        let failure = errors.first { ($0 as? KubernetesError)?.kind != .conflict }
        if failure != nil || errors.isEmpty { certificates.setFailure(failure.map { "\($0)" }) }
        try await Task.sleep(for: controller.served == nil ? Self.startupInterval : Self.interval)
      }
    }
  }

  /// Makes one pass, continues after an error where that is safe, and returns the errors.
  private mutating func reconcile() async -> [any Error] {
    var errors: [any Error] = []
    // The configuration is read before the Secret. If another replica has written a bundle that is
    // newer than that Secret, the patch therefore conflicts.
    var configuration: CertificateResources.Configuration?
    do { configuration = try await resources.configuration() } catch { errors.append(error) }
    // A wrong bundle stops admissions, and shows another replica's rotation. Other changes can wait for one pass.
    if exchange(&isSecretFresh, with: false), let served,
      configuration?.bundles.allSatisfy({ $0 == served.trustBundle }) == true
    {
      return errors
    }
    // Operators delete the configuration in emergencies. Sidecars must still be able to renew.
    let isDeleted = (errors.first as? KubernetesError)?.kind == .notFound
    do {
      let wasInstalled = configuration?.bundles.contains { !$0.isEmpty } ?? false
      let set = try await reconcileSecret(wasInstalled: wasInstalled, errors: &errors)
      if served != nil || isDeleted { try serve(set) }
      guard let configuration else { return errors }
      let bundle = try served.flatMap { $0.set == set ? $0.trustBundle : nil } ?? set.trustBundle()
      if configuration.bundles.contains(where: { $0 != bundle }) {
        try await resources.setBundle(bundle, in: configuration)
        logger.notice("caBundle updated")
      }
      try serve(set)
      isSecretFresh = errors.isEmpty
    } catch {
      errors.append(error)
    }
    return errors
  }

  /// Returns the set to serve. Errors that leave the stored set usable are added to `errors`.
  private mutating func reconcileSecret(
    wasInstalled: Bool, errors: inout [any Error]
  ) async throws -> CertificateSet {
    guard let secret = try await resources.secret() else {
      if remembered == nil, wasInstalled, .now < start + Self.recreationDelay {
        throw FatalError("waiting for a running replica to recreate \(resources.secretDescription)")
      }
      let change = policy.change(stored: nil, remembered: remembered?.set, request: nil, now: .now)
      return try await write(change ?? .create, to: nil)
    }
    let stored = try parse(secret.data)
    let value = secret.annotation(annotation)
    let request = value.flatMap(CertificatePolicy.Request.init)
    if value != nil, request == nil {
      errors.append(
        FatalError("\(annotation) on \(resources.secretDescription) must be now or revoke"))
    }
    if let change = policy.change(
      stored: stored, remembered: remembered?.set, request: request, now: .now)
    {
      do {
        return try await write(change, to: secret)
      } catch {
        // Accepting an unlinked set would lose the CA that running sidecars trust.
        if case .link = change { throw error }
        errors.append(error)
      }
    }
    remembered = (stored, secret.data)
    return stored
  }

  private func parse(_ data: [String: String]) throws(FatalError) -> CertificateSet {
    if let remembered, remembered.data == data { return remembered.set }
    do {
      return try CertificateSet(data: data)
    } catch {
      throw FatalError(
        "\(resources.secretDescription) is damaged or belongs to another program "
          + "(\(error.reason)): delete it to get new certificates, or mount it and use "
          + "--certificate-mode files")
    }
  }

  private mutating func write(
    _ change: CertificatePolicy.Change, to secret: CertificateResources.Secret?
  ) async throws -> CertificateSet {
    let data = try policy.apply(change, now: .now).data()
    // Parsing rounds the times as the other replicas see them.
    let set = try CertificateSet(data: data)
    if let secret {
      var isRotation = false
      if case .rotate = change { isRotation = true }
      try await resources.update(
        secret, data: data, removingAnnotation: isRotation ? annotation : nil)
    } else {
      try await resources.createSecret(data: data)
    }
    remembered = (set, data)
    logger.notice("Certificate Secret written", metadata: ["change": "\(change.summary)"])
    return set
  }

  private mutating func serve(_ set: CertificateSet) throws {
    guard set != served?.set else { return }
    let next = try CertificateCache.Contents(
      chain: set.chain(), key: set.leafKey(), trustBundle: set.trustBundle())
    try certificates.use(chain: next.chain, key: next.key, trustBundle: next.trustBundle)
    cache.write(next)
    served = (set, next.trustBundle)
  }
}

extension CertificatePolicy.Change {
  /// A description without keys.
  fileprivate var summary: String {
    switch self {
    case .create: "CA created"
    case .rotate(_, let revokes): revokes ? "CA revoked" : "CA rotated"
    case .link: "CA cross-signed"
    case .renew: "certificate renewed"
    case .prune: "old CAs removed"
    }
  }
}
