package import Coordination
package import Core
import CoreMetrics
package import Kubernetes
package import Logging
import Metrics
package import PodContract
import Synchronization

/// Authenticates sidecars with service account tokens.
///
/// A sidecar starts with a token of its Pod's service account, which fails if that account is
/// deleted. So it gets one of a *sidecar account* of the webhook, whose audience names the Pod.
/// The API server accepts that token too, for the requests of `HolderLease`. Only an admission policy
/// keeps it from changing every Lease, so each such token is tried against the policy first.
///
/// Every token is bound to an empty Secret, as another policy requires. Deleting that revokes them
/// all: the webhook does so if the policy goes missing, and an administrator after a theft.
package final class SidecarTokens: TokenAuthority {
  /// Who the webhook is, and how long its tokens last.
  package struct Settings: Sendable {
    let identity: HookIdentity
    let namespace: String
    let service: String
    let lifetime: Duration

    /// - Parameter service: The webhook's Service. The sidecar accounts' names start with
    ///   `<service>-sidecar`.
    package init(identity: HookIdentity, namespace: String, service: String, lifetime: Duration) {
      self.identity = identity
      self.namespace = namespace
      self.service = service
      self.lifetime = lifetime
    }

    /// The audience of the tokens that the kubelet projects.
    package var serverName: String { "\(service).\(namespace).svc" }
    var account: String { "\(service)-sidecar" }
    var secret: String { "\(service)-tokens" }
  }

  /// Which tokens can be issued.
  private struct Status: Equatable {
    var canIssue = false
    /// The API server's audiences, or none unless the policy is enforced.
    var apiAudiences: [String] = []
    /// The UID of the Secret that the tokens are bound to.
    var secretUID: String?
    /// Why tokens lack an ability.
    var problem: String?
  }

  /// How long a Pod that keeps sending an old token gets the same new one.
  private static let reissueInterval = Duration.seconds(10)
  /// The number of sidecar accounts that the chart creates. It is prime, because the low
  /// bits of the hash depend only on the low bits of each byte.
  private static let accounts: UInt32 = 17
  private static let missingPolicy = "the admission policy for renewals is not enforced"

  private let settings: Settings
  private let client: KubernetesClient
  private let leases: any DirectLeaseAccess
  private let cachedSidecar: @Sendable (ObjectReference) -> AdmittedSidecar?
  private let time: any TimeSource
  private let logger: Logger
  private let status = Mutex(Status())
  private let keys = Mutex(TokenKeys())
  /// By Pod UID.
  private let recentTokens = Mutex<[String: (token: ServiceAccountToken, at: Duration)]>([:])
  private let isHealthy = Gauge(label: "sidecar_tokens_available")

  /// Issues no tokens until ``probe()`` has run.
  ///
  /// `cachedSidecar` returns the sidecar of a Pod that a watch has shown.
  package init(
    _ settings: Settings, client: KubernetesClient, leases: any DirectLeaseAccess,
    cachedSidecar: @escaping @Sendable (ObjectReference) -> AdmittedSidecar? = { _ in nil },
    time: any TimeSource, logger: Logger
  ) {
    self.settings = settings
    self.client = client
    self.leases = leases
    self.cachedSidecar = cachedSidecar
    self.time = time
    self.logger = logger
  }

  // MARK: Verifying

  package func namespace(of text: String) -> String? {
    guard let token = ServiceAccountToken(text), time.unixSeconds <= token.validity.upperBound,
      let audience = token.audiences.first(where: { $0.hasPrefix(settings.serverName) }),
      keys.withLock({ $0 }).hasSigned(token)
    else { return nil }
    guard token.namespace == settings.namespace else { return token.namespace }
    // The audience of a token that the webhook has issued names the Pod.
    return audience.split(separator: "/").dropFirst().first.map(String.init)
  }

  package func review(_ text: String) async throws -> AdmittedPod? {
    let token = ServiceAccountToken(text)
    let prefix = settings.serverName + "/"
    let podAudience = token?.audiences.first { $0.hasPrefix(prefix) }
    let audience = podAudience ?? settings.serverName
    let user = try await HedgedRequest(time: time).run { [client, time] deadline in
      try await client.review(token: text, audience: audience, timeout: deadline - time.now)
    }
    guard let user else { return nil }
    guard let podAudience else {
      guard let reference = user.pod, let sidecar = try await read(reference).sidecar else {
        return nil
      }
      return sidecar.isAnnotated ? sidecar.pod : nil
    }
    // Any tenant can request any audience for its own service accounts.
    let parts = podAudience.dropFirst(prefix.count).split(separator: "/").map(String.init)
    guard user.namespace == settings.namespace, parts.count == 3,
      user.serviceAccount == account(for: parts[0])
    else { return nil }
    let reference = ObjectReference(namespace: parts[0], name: parts[1], uid: parts[2])
    let (exists, sidecar) = try await read(reference)
    guard exists else {
      var gone = AdmittedPod(reference, key: .init(namespace: reference.namespace, key: ""))
      gone.isGone = true
      return gone
    }
    var result = sidecar?.pod
    result?.issuedToken = token
    return result
  }

  /// Asks the API server only about a Pod that the cache lacks.
  private func read(_ reference: ObjectReference) async throws
    -> (exists: Bool, sidecar: AdmittedSidecar?)
  {
    if let sidecar = cachedSidecar(reference) { return (true, sidecar) }
    guard let pod = try await client.pod(reference) else { return (false, nil) }
    guard let arguments = try pod.arguments(ofContainer: settings.identity.containerName) else {
      return (true, nil)
    }
    let parsed = SidecarSettings(containerArguments: arguments)
    return (true, try AdmittedSidecar(pod, settings: parsed, of: settings.identity))
  }

  // MARK: Issuing

  package func credentials(for pod: AdmittedPod, deadline: Duration) async -> SidecarCredentials {
    let status = status.withLock { $0 }
    var new: ServiceAccountToken?
    if status.canIssue, !isGood(pod.issuedToken, status) {
      new = await newToken(
        for: pod.reference, apiAudiences: status.apiAudiences, deadline: deadline)
    }
    var credentials = SidecarCredentials()
    credentials.token = new?.text
    // A token with a single audience is not for the API server.
    let renewers = [pod.issuedToken, new].compactMap(\.self).filter { $0.audiences.count > 1 }
    if !renewers.isEmpty {
      credentials.credentialIDs = renewers.compactMap(\.id)
      credentials.lease = leases.lease(of: pod.key)
      credentials.time = time.unixMilliseconds
    }
    return credentials
  }

  /// A token is replaced after a quarter of its lifetime, so that the rest covers an outage.
  private func isGood(_ token: ServiceAccountToken?, _ status: Status) -> Bool {
    guard let token, status.apiAudiences.allSatisfy(token.audiences.contains) else { return false }
    // It may have been revoked since its last review.
    guard token.secretUID == status.secretUID else { return false }
    let issuedAt = token.validity.lowerBound
    return time.unixSeconds < issuedAt + (token.validity.upperBound - issuedAt) / 4
  }

  /// Limits the load that one Pod can cause at the API server.
  private func newToken(
    for pod: ObjectReference, apiAudiences: [String], deadline: Duration
  ) async -> ServiceAccountToken? {
    let now = time.now
    let recent = recentTokens.withLock { tokens -> ServiceAccountToken? in
      if let recent = tokens[pod.uid], now - recent.at < Self.reissueInterval {
        return recent.token
      }
      tokens = tokens.filter { now - $0.value.at < Self.reissueInterval }
      return nil
    }
    if let recent { return recent }
    let token = try? await time.withDeadline(deadline) {
      try await self.issue(for: pod, apiAudiences: apiAudiences)
    }
    if let token { recentTokens.withLock { $0[pod.uid] = (token, now) } }
    return token
  }

  private func issue(
    for pod: ObjectReference, apiAudiences: [String]
  ) async throws(KubernetesError) -> ServiceAccountToken? {
    let audience = "\(settings.serverName)/\(pod.namespace)/\(pod.name)/\(pod.uid)"
    let token = try await client.requestToken(
      of: account(for: pod.namespace), in: settings.namespace, audiences: [audience] + apiAudiences,
      lifetime: settings.lifetime, boundToSecret: settings.secret)
    guard !apiAudiences.isEmpty, let problem = try await policyProblem(for: token) else {
      return token
    }
    update(Status(canIssue: true, secretUID: try await applySecret(), problem: problem))
    return nil
  }

  /// Creates the Secret unless it exists, and returns its UID.
  private func applySecret() async throws(KubernetesError) -> String {
    try await client.applyEmptySecret(settings.secret, in: settings.namespace)
  }

  /// The sidecar account of a tenant's namespace. API Priority and Fairness can tell direct
  /// requests apart only by their user, so namespaces are spread over several accounts.
  private func account(for namespace: String) -> String {
    "\(settings.account)-\(FNV1a.hash32(namespace.utf8) % Self.accounts)"
  }

  /// Returns nil if the admission policy limits this token. If nothing does, revokes all tokens.
  private func policyProblem(
    for token: ServiceAccountToken
  ) async throws(KubernetesError) -> String? {
    guard token.id != nil else {
      return "the API server's tokens have no ID (the feature ServiceAccountTokenJTI)"
    }
    switch try await leases.checkPolicy(with: token) {
    case .enforced: return nil
    case .unusable(let reason): return reason
    case .missing:
      // The tokens that were issued since the last revocation are not for the API server.
      if status.withLock({ $0.problem }) != Self.missingPolicy {
        do throws(KubernetesError) {
          try await client.deleteSecret(settings.secret, in: settings.namespace)
        } catch {
          logger.error("sidecar tokens could not be revoked", metadata: ["reason": "\(error)"])
          throw error
        }
      }
      return Self.missingPolicy
    }
  }

  /// Reads the API server's keys, finds out which tokens can be issued, and logs a change. An
  /// outage changes nothing.
  ///
  /// - Returns: False if the API server gave no verdict.
  package func probe() async -> Bool {
    do throws(KubernetesError) {
      let found = TokenKeys(try await client.tokenKeys())
      keys.withLock { $0 = found }
    } catch {
      logger.info("token signing keys could not be read", metadata: ["reason": "\(error.message)"])
    }
    var status = Status()
    do throws(KubernetesError) {
      status.secretUID = try await applySecret()
      let token = try await client.requestToken(
        of: account(for: settings.namespace), in: settings.namespace, audiences: [],
        lifetime: settings.lifetime, boundToSecret: settings.secret)
      status.canIssue = true
      status.problem = try await policyProblem(for: token)
      if status.problem == nil { status.apiAudiences = token.audiences }
      if status.problem == Self.missingPolicy { status.secretUID = try await applySecret() }
    } catch {
      guard error.kind == .forbidden || error.kind == .notFound else { return false }
      status.problem = error.message
    }
    update(status)
    return true
  }

  private func update(_ new: Status) {
    isHealthy.record(new.problem == nil ? 1 : 0)
    let old = status.withLock { status in
      defer { status = new }
      return status
    }
    guard new != old else { return }
    guard let problem = new.problem else { return logger.notice("sidecar tokens can be issued") }
    logger.error(
      new.canIssue
        ? "holders cannot renew or release without the webhook"
        : "sidecar tokens cannot be issued",
      metadata: ["reason": "\(problem)"])
  }
}
