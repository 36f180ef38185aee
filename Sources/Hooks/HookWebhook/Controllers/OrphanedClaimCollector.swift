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
final class OrphanedClaimCollector: Service {
  private struct Claim: Sendable {
    let key: NamespacedKey
    let token: Token
    let expiresAt: Duration
    /// When to check for the Pod.
    var dueAt: Duration
  }

  /// The API server's default `--request-timeout`.
  static let requestTimeout = Duration.seconds(60)
  private static let retryInterval = Duration.seconds(5)
  private static let storeTimeout = Duration.seconds(2)
  /// The maximum number of tracked claims. Further claims are left to expire.
  private static let capacity = 10_000

  private let claims: any ClaimProvider
  private let claimTTL: Duration
  private let hasPod: @Sendable (NamespacedKey, Token) async throws -> Bool
  private let metrics: ReaperMetrics
  private let time: any TimeSource
  private let logger: Logger
  /// Sorted by `dueAt`.
  private let pendingClaims = Mutex<[Claim]>([])
  private let wakeup = WakeupSignal()

  /// - Parameters:
  ///   - claimTTL: How long a claim lasts if no sidecar takes it over.
  ///   - hasPod: Returns whether a Pod with this token exists.
  init(
    _ claims: any ClaimProvider, claimTTL: Duration,
    hasPod: @escaping @Sendable (NamespacedKey, Token) async throws -> Bool,
    metrics: ReaperMetrics, time: any TimeSource, logger: Logger
  ) {
    self.claims = claims
    self.claimTTL = claimTTL
    self.hasPod = hasPod
    self.metrics = metrics
    self.time = time
    self.logger = logger
  }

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
      guard pendingHolder != nil, try await !hasPod(claim.key, claim.token) else { return }
      claims.releaseInBackground(claim.key, token: claim.token)
      metrics.released(.unclaimed)
      logger.notice("released a claim without a Pod", metadata: ["key": "\(claim.key)"])
    } catch {
      logger.info(
        "could not check whether a claim has a Pod",
        metadata: ["key": "\(claim.key)", "reason": "\(error)"])
      var claim = claim
      claim.dueAt = time.now + Self.retryInterval
      enqueue(claim)
    }
  }
}
