import Coordination
package import Core
import Kubernetes
package import Logging
package import PodContract
import Synchronization

/// Releases claims (locks or permits acquired at admission) whose Pod was never created, for
/// example because a later admission step refused it, or the webhook died before it responded.
///
/// It does so for a Pod or Job that such a claim keeps out, and when the leader may have missed a
/// deletion. Otherwise the claim expires.
package final class OrphanedClaimCollector: Sendable {
  /// Returns those of the tokens' public IDs that Pods of a namespace have. It is a consistent read.
  package typealias FindPods =
    @Sendable (_ namespace: String, _ ids: [String], _ timeout: Duration) async throws -> Set<
      String
    >

  /// How long a Pod has to appear before another Pod may take its claim.
  private static let creationTime = Duration.seconds(2)
  /// The part of an admission's time that is left for acquiring what was released.
  private static let storeReserve = Duration.seconds(1)
  /// How long other Pods can take an orphaned claim before the Pod that left it does.
  private static let headStart = Duration.milliseconds(250)
  /// The time that is left for releasing a claim after the ``headStart``.
  private static let releaseReserve = Duration.milliseconds(250)
  /// The time for one key of a sweep, and between two attempts.
  private static let sweepTimeout = Duration.seconds(5)
  /// The maximum number of claims in one request to the API server.
  private static let batchSize = 100
  /// The number of ``createdIDs`` at which they are forgotten, which costs one API request for each
  /// key that is asked for again.
  private static let maximumCreatedIDs = 10_000

  /// Marks the claims whose Pods `findPods` would find. Other clusters and variants of the hook
  /// can share the store.
  let issuer: String
  private let claims: ClaimProvider
  private let findPods: FindPods
  /// Called for each claim that it has released.
  private let didRelease: @Sendable () -> Void
  private let time: any TimeSource
  private let logger: Logger
  /// The IDs of claims whose Pods were found, so that refusals cause no further API requests.
  private let createdIDs = Mutex<Set<String>>([])
  private let addedKeys: WorkQueue<NamespacedKey>

  package init(
    _ claims: ClaimProvider, issuer: String, findPods: @escaping FindPods,
    didRelease: @escaping @Sendable () -> Void, time: any TimeSource, logger: Logger
  ) {
    self.claims = claims
    self.issuer = issuer
    self.findPods = findPods
    self.didRelease = didRelease
    self.time = time
    self.logger = logger
    addedKeys = WorkQueue(time: time, namespace: \.namespace)
  }

  /// Has ``run()`` release the claims on `key` whose Pods do not exist. It tries once.
  package func add(_ key: NamespacedKey) { addedKeys.add(key) }

  /// Serves ``add(_:)`` until the task is cancelled. Namespaces take turns.
  ///
  /// - Throws: Only `CancellationError`.
  package func run() async throws {
    try await addedKeys.run { [self] key in
      _ = try? await sweep(key, in: claims.hook.store)
      return nil
    }
  }

  /// Releases the claims on `key` whose Pods do not exist, for a Pod that found nothing free.
  ///
  /// The API server does not tell a webhook that a later step refused a Pod, so a new claim's Pod
  /// gets ``creationTime`` to appear. A Pod that appears even later waits like any other, because
  /// its sidecar must bind the claim in the store before the application starts.
  ///
  /// - Parameters:
  ///   - requester: The Pod. If it left one of the claims itself, other Pods go first, because it
  ///     will probably be refused again.
  ///   - isDryRun: Only finds the claims.
  /// - Returns: Whether there were such claims. False if that cannot be decided in time.
  func makeRoom(
    in key: NamespacedKey, for requester: Holder, isDryRun: Bool, deadline: Duration
  ) async -> Bool {
    let searchDeadline = deadline - Self.storeReserve
    guard time.now < searchDeadline else { return false }
    do {
      let orphans = try await orphans(of: key, deadline: searchDeadline)
      if isDryRun { return !orphans.isEmpty }
      for holder in orphans.values
      where holder.displayName == requester.displayName && holder.owner == requester.owner {
        // No other Pod has a later due time, whenever it arrived.
        let latestDueTime = time.now + Self.creationTime - minimumAge(of: holder)
        let turn = min(latestDueTime + Self.headStart, searchDeadline - Self.releaseReserve)
        if time.now < turn { try await time.sleep(until: turn) }
      }
      await concurrentForEach(Array(orphans.keys)) { [self] token in
        // After a failure, the next attempt to acquire shows whether the claim is gone.
        try? await release(key, token: token, deadline: deadline)
      }
      return !orphans.isEmpty
    } catch {
      logger.info(
        "could not check whether a claim has a Pod",
        metadata: ["key": "\(key)", "reason": "\(error)"])
      return false
    }
  }

  /// Releases all claims whose Pods do not exist, also those whose Pods were found before. It repeats
  /// what has failed.
  ///
  /// - Throws: Only `CancellationError`.
  package func sweep() async throws {
    let store = claims.hook.store
    createdIDs.withLock { $0 = [] }
    var remaining: [NamespacedKey]?
    while true {
      if remaining == nil {
        remaining = try? await store.keys(deadline: time.now + Self.sweepTimeout)
      }
      for key in remaining ?? [] where (try? await sweep(key, in: store)) == true {
        remaining?.removeAll { $0 == key }
      }
      if remaining?.isEmpty == true { return }
      try await time.sleep(for: Self.sweepTimeout)
    }
  }

  /// Returns false if the key must be looked at again.
  private func sweep(_ key: NamespacedKey, in store: any KeyStore) async throws -> Bool {
    let deadline = time.now + Self.sweepTimeout
    guard try await store.read(key, .recent, deadline: deadline).grants.contains(where: \.isClaim)
    else { return true }
    let orphans = try await orphans(of: key, deadline: deadline)
    for token in orphans.keys { try await release(key, token: token, deadline: deadline) }
    return orphans.isEmpty
  }

  private func release(_ key: NamespacedKey, token: Token, deadline: Duration) async throws {
    guard try await claims.release(key, token: token, deadline: deadline) else { return }
    didRelease()
    logger.notice("released a claim without a Pod", metadata: ["key": "\(key)"])
  }

  /// Waits until each claim's Pod exists, or some have had their time.
  private func orphans(of key: NamespacedKey, deadline: Duration) async throws -> [Token: Holder] {
    let pending = try await claims.pendingClaims(key, deadline: deadline)
      .filter { $0.value.issuer == issuer }
    let unknown = createdIDs.withLock { ids in pending.filter { !ids.contains($0.key.publicID) } }
    var candidates = unknown.sorted { $0.value.since < $1.value.since }.prefix(Self.batchSize).map {
      (token: $0.key, namespace: $0.value.namespace ?? key.namespace, dueAt: dueTime(of: $0.value))
    }
    var pause = Duration.milliseconds(25)
    while !candidates.isEmpty {
      let now = time.now
      var found: Set<String> = []
      for (namespace, group) in Dictionary(grouping: candidates, by: \.namespace) {
        let ids = group.map(\.token.publicID)
        found.formUnion(try await findPods(namespace, ids, deadline - time.now))
      }
      createdIDs.withLock { ids in
        if ids.count >= Self.maximumCreatedIDs { ids = [] }
        ids.formUnion(found)
      }
      candidates.removeAll { found.contains($0.token.publicID) }
      guard let next = candidates.first?.dueAt, now < next, next < deadline else {
        let due = Set(candidates.filter { $0.dueAt <= now }.map(\.token))
        return unknown.filter { due.contains($0.key) }
      }
      try await time.sleep(until: min(next, time.now + pause))
      pause *= 4
    }
    return [:]
  }

  /// When a claim is at least ``creationTime`` old.
  private func dueTime(of holder: Holder) -> Duration {
    time.now + Self.creationTime - max(minimumAge(of: holder), .zero)
  }

  /// Can be negative: a claim's time is rounded down, and may come from another replica's clock.
  private func minimumAge(of holder: Holder) -> Duration {
    Duration.milliseconds(time.unixMilliseconds) - .seconds(holder.since + 1)
  }
}
