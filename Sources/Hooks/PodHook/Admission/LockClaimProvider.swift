package import Coordination
import Core

/// Acquires locks for `exactly-one-pod-hook`, so that at most one Pod per key runs. A *claim* is a
/// lock acquired in the store at admission, which the Pod's sidecar takes over.
package struct LockClaimProvider: ClaimProvider {
  private let store: any LockStore
  /// How long a claim lasts if no sidecar takes it over. `nil` uses the Pod's `expiration`, for
  /// sidecars that start together with the application.
  private let claimTTL: Duration?
  /// How long a lock stays held after its sidecar releases it.
  private let releaseDelay: Duration
  private let usesLeases: Bool
  /// Returns Unix time in seconds.
  private let wallClock: @Sendable () -> Int

  package static let expirationRange = 1...31_536_000
  /// Below this many seconds, a busy node or a slow store can make a healthy Pod lose its lock.
  private static let minimumSafeExpiration = 10

  package init(
    store: any LockStore, claimTTL: Duration?, releaseDelay: Duration = .zero,
    usesLeases: Bool = false,
    wallClock: @escaping @Sendable () -> Int = { SystemTime().unixSeconds }
  ) {
    self.store = store
    self.claimTTL = claimTTL
    self.releaseDelay = releaseDelay
    self.usesLeases = usesLeases
    self.wallClock = wallClock
  }

  package var stores: [any CoordinationStore] { [store] }
  package var annotationRules: PodAnnotations.Rules {
    .init(expiration: Self.expirationRange, length: nil, usesLeases: usesLeases)
  }

  package func acquire(
    _ key: NamespacedKey, _ annotations: PodAnnotations, for holder: Holder, deadline: Duration
  ) async throws -> ClaimResult {
    let ttl = claimTTL ?? .seconds(annotations.expiration)
    switch try await store.acquire(key, as: holder, ttl: ttl, deadline: deadline) {
    case .granted(let lease): return .granted(lease.token, fencingToken: lease.fencingToken)
    case .taken(let owner): return taken(owner, holder)
    }
  }

  package func dryRunAcquire(
    _ key: NamespacedKey, _ annotations: PodAnnotations, for holder: Holder, deadline: Duration
  ) async throws -> ClaimResult {
    let snapshot = try await store.inspect(key, deadline: deadline)
    let owner = snapshot.owner ?? snapshot.waiters.first.map { .waiting($0, position: nil) }
    if let owner { return taken(owner, holder) }
    return .granted(ClaimResult.placeholder, fencingToken: snapshot.fencingToken + 1)
  }

  private func taken(_ owner: LockOwnership, _ holder: Holder) -> ClaimResult {
    .refused(.taken, RefusalMessage.lockTaken(owner, podOwner: holder.owner, now: wallClock()))
  }

  package func pendingHolder(
    _ key: NamespacedKey, token: Token, deadline: Duration
  ) async throws -> Holder? {
    let owner = try await store.inspect(key, deadline: deadline).owner
    guard let record = owner?.record, record.token == token, record.holder?.podUID == nil
    else { return nil }
    return record.holder
  }

  package func releaseInBackground(_ key: NamespacedKey, token: Token) {
    store.releaseInBackground(key, token: token, podUID: nil)
  }

  package func sidecarArguments(
    _ annotations: PodAnnotations, fencing: PodFencing
  ) -> SidecarArguments {
    let expiration = annotations.expiration
    let (isSupervised, otherContainers) = (fencing.fence == .supervisor, fencing.otherContainers)
    // Supervisors act in parallel, but the kubelet stops one container after another. The margin
    // may use at most a third of the lease.
    let desiredMargin = isSupervised ? 3 : 3 + 2 * otherContainers
    let margin = min(desiredMargin, max(expiration / 3, 0))
    var sidecar = SidecarArguments(arguments: [
      "--expiration-seconds", String(expiration), "--fence-margin-seconds", String(margin),
    ])
    // The kubelet does not restart the containers of a terminating Pod.
    if fencing.isFallback { sidecar.arguments.append("--cover-grace-period") }
    if releaseDelay > .zero {
      sidecar.arguments += ["--release-delay-seconds", String(releaseDelay.components.seconds)]
    }
    if expiration < Self.minimumSafeExpiration, !usesLeases {
      sidecar.warnings.append(
        "expiration \(expiration) is below \(Self.minimumSafeExpiration): "
          + "a slow node or store can make a healthy Pod lose its lock")
    }
    if margin < desiredMargin, !isSupervised {
      sidecar.warnings.append(
        "expiration \(expiration) is short for \(otherContainers + 1) containers: they have only "
          + "\(margin) s to stop before the lock can expire")
    }
    return sidecar
  }
}
