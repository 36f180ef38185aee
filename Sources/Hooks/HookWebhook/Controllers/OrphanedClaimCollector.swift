import Coordination
import Core
import Kubernetes
import Logging
import PodContract
import ServiceLifecycle
import Synchronization

/// Releases claims (locks or permits acquired at admission) whose Pod was never created, for
/// example because a later admission step refused it.
///
/// A Pod creation request ends within a minute. If a consistent list then shows no Pod with the
/// claim's label, there will never be one. Each replica tracks only the claims that it granted.
///
/// A Pod that such a claim would keep out does not wait that long. See
/// ``makeRoom(in:isDryRun:deadline:)``.
final class OrphanedClaimCollector: Service {
  /// Returns those of the tokens' public IDs that Pods of a namespace have. It is a consistent read.
  typealias FindPods =
    @Sendable (_ namespace: String, _ ids: [String], _ timeout: Duration) async throws -> Set<
      String
    >

  private struct Claim: Sendable {
    let key: NamespacedKey
    let token: Token
    let expiresAt: Duration
    /// When to check for the Pod.
    var dueAt: Duration
  }

  /// The API server's default `--request-timeout`.
  static let requestTimeout = Duration.seconds(60)
  /// How long a Pod has to appear before another Pod may take its claim.
  private static let creationTime = Duration.seconds(2)
  /// The part of an admission's time that is left for acquiring what was released.
  private static let storeReserve = Duration.seconds(1)
  /// The maximum number of claims in one request to the API server.
  private static let batchSize = 100
  private static let retryInterval = Duration.seconds(5)
  private static let storeTimeout = Duration.seconds(2)
  private static let listTimeout = Duration.seconds(10)
  /// The maximum number of tracked claims. Further claims are left to expire.
  private static let capacity = 10_000

  private let claims: any ClaimProvider
  private let claimTTL: Duration
  private let findPods: FindPods
  private let metrics: ReaperMetrics
  private let time: any TimeSource
  private let logger: Logger
  /// Sorted by `dueAt`.
  private let pendingClaims = Mutex<[Claim]>([])
  /// The IDs of claims whose Pods were found, so that refusals cause no further API requests.
  private let createdIDs = Mutex<Set<String>>([])
  private let wakeup = WakeupSignal()

  /// - Parameter claimTTL: How long a claim lasts if no sidecar takes it over.
  init(
    _ claims: any ClaimProvider, claimTTL: Duration, findPods: @escaping FindPods,
    metrics: ReaperMetrics, time: any TimeSource, logger: Logger
  ) {
    self.claims = claims
    self.claimTTL = claimTTL
    self.findPods = findPods
    self.metrics = metrics
    self.time = time
    self.logger = logger
  }

  // MARK: - At admission

  /// Releases the claims on `key` whose Pods do not exist, for a Pod that found nothing free.
  ///
  /// The API server does not tell a webhook that a later step refused a Pod, so a new claim's Pod
  /// gets ``creationTime`` to appear. A Pod that appears even later waits like any other, because
  /// its sidecar must bind the claim in the store before the application starts.
  ///
  /// - Parameter isDryRun: Only finds the claims.
  /// - Returns: Whether there were such claims. False if that cannot be decided in time.
  func makeRoom(in key: NamespacedKey, isDryRun: Bool, deadline: Duration) async -> Bool {
    let deadline = deadline - Self.storeReserve
    guard time.now < deadline else { return false }
    do {
      let orphans = try await orphans(of: key, deadline: deadline)
      await concurrentForEach(isDryRun ? [] : orphans) { [self] token in
        // After a failure, the next attempt to acquire shows whether the claim is gone.
        if (try? await claims.release(key, token: token, deadline: deadline)) == true {
          didRelease(key)
        }
      }
      return !orphans.isEmpty
    } catch {
      didFail(key, error)
      return false
    }
  }

  /// Waits until each claim's Pod exists, or some have had their time.
  private func orphans(of key: NamespacedKey, deadline: Duration) async throws -> [Token] {
    let pending = try await claims.pendingClaims(key, deadline: deadline)
    let unknown = createdIDs.withLock { ids in pending.filter { !ids.contains($0.key.publicID) } }
    var suspects = unknown.sorted { $0.value.since < $1.value.since }.prefix(Self.batchSize).map {
      (token: $0.key, dueAt: dueTime(of: $0.value))
    }
    var pause = Duration.milliseconds(25)
    while !suspects.isEmpty {
      let now = time.now
      let found = try await findPods(key.namespace, suspects.map(\.token.publicID), deadline - now)
      createdIDs.withLock { ids in
        if ids.count >= Self.capacity { ids = [] }
        ids.formUnion(found)
      }
      suspects.removeAll { found.contains($0.token.publicID) }
      guard let next = suspects.first?.dueAt, now < next, next < deadline else {
        return suspects.filter { $0.dueAt <= now }.map(\.token)
      }
      try await time.sleep(until: min(next, time.now + pause))
      pause *= 4
    }
    return []
  }

  /// When a claim is at least ``creationTime`` old. Its time is rounded down, and may come from
  /// another replica's clock.
  private func dueTime(of holder: Holder) -> Duration {
    let age = Duration.milliseconds(time.unixMilliseconds) - .seconds(holder.since + 1)
    return time.now + Self.creationTime - max(age, .zero)
  }

  // MARK: - In the background

  /// Schedules a check for a claim that was just granted.
  func track(_ key: NamespacedKey, _ token: Token) {
    let now = time.now
    enqueue(
      Claim(key: key, token: token, expiresAt: now + claimTTL, dueAt: now + Self.requestTimeout))
  }

  private func enqueue(_ claim: Claim) {
    guard claim.dueAt < claim.expiresAt else { return }
    pendingClaims.withLock { pendingClaims in
      guard pendingClaims.count < Self.capacity else { return }
      let index = (pendingClaims.lastIndex { $0.dueAt <= claim.dueAt } ?? -1) + 1
      pendingClaims.insert(claim, at: index)
    }
    wakeup.signal()
  }

  func run() async throws {
    try? await cancelWhenGracefulShutdown {
      while true {
        guard let next = self.pendingClaims.withLock({ $0.first?.dueAt }) else {
          try await self.wakeup.wait()
          continue
        }
        // Claims that are added during the sleep are due later.
        try await self.time.sleep(until: next)
        await concurrentForEach(self.takeDue()) { await self.check($0) }
      }
    }
  }

  private func takeDue() -> [Claim] {
    let now = time.now
    return pendingClaims.withLock { pendingClaims in
      let count = pendingClaims.firstIndex { $0.dueAt > now } ?? pendingClaims.count
      defer { pendingClaims.removeFirst(count) }
      return Array(pendingClaims.prefix(count))
    }
  }

  private func check(_ claim: Claim) async {
    do {
      // Usually a sidecar has taken over the claim by now.
      let pendingHolder = try await claims.pendingHolder(
        claim.key, token: claim.token, deadline: time.now + Self.storeTimeout)
      guard pendingHolder != nil,
        try await findPods(claim.key.namespace, [claim.token.publicID], Self.listTimeout).isEmpty
      else { return }
      claims.releaseInBackground(claim.key, token: claim.token)
      didRelease(claim.key)
    } catch {
      didFail(claim.key, error)
      var claim = claim
      claim.dueAt = time.now + Self.retryInterval
      enqueue(claim)
    }
  }

  private func didRelease(_ key: NamespacedKey) {
    metrics.released(.unclaimed)
    logger.notice("released a claim without a Pod", metadata: ["key": "\(key)"])
  }

  private func didFail(_ key: NamespacedKey, _ error: any Error) {
    logger.info(
      "could not check whether a claim has a Pod",
      metadata: ["key": "\(key)", "reason": "\(error)"])
  }
}
