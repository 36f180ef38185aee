import Coordination
import Kubernetes
import Logging
import ServiceLifecycle
import Synchronization

/// Gives back claims whose Pod never came into being: something refused it after this webhook had
/// admitted it.
///
/// A request to create a Pod ends within a minute. If there is no Pod with the claim's label after
/// that, by a consistent list, there will be none. Each replica looks after what it has granted itself.
final class ClaimedPods: Service {
  private struct Claim: Sendable {
    let key: NamespacedKey
    let token: Token
    let endsAt: Duration
    /// When to look.
    var dueAt: Duration
  }

  /// The longest request: `--request-timeout` of API servers.
  static let requestTime = Duration.seconds(60)
  private static let pause = Duration.seconds(5)
  private static let storeTime = Duration.seconds(2)
  /// Claims beyond that end by themselves.
  private static let capacity = 10_000

  private let claims: any Claims
  private let lifetime: Duration
  private let hasPod: @Sendable (NamespacedKey, Token) async throws -> Bool
  private let metrics: ReaperMetrics
  private let time: any MonotonicTime
  private let logger: Logger
  /// The next one first.
  private let granted = Mutex<[Claim]>([])
  private let alarm = Alarm()

  /// - Parameters:
  ///   - lifetime: after which claims end by themselves.
  ///   - hasPod: whether there is a Pod for which this token was given out.
  init(
    _ claims: any Claims, lifetime: Duration,
    hasPod: @escaping @Sendable (NamespacedKey, Token) async throws -> Bool,
    metrics: ReaperMetrics, time: any MonotonicTime, logger: Logger
  ) {
    self.claims = claims
    self.lifetime = lifetime
    self.hasPod = hasPod
    self.metrics = metrics
    self.time = time
    self.logger = logger
  }

  func follow(_ key: NamespacedKey, _ token: Token) {
    let now = time.now
    enter(
      Claim(key: key, token: token, endsAt: now + lifetime, dueAt: now + Self.requestTime))
  }

  private func enter(_ claim: Claim) {
    guard claim.dueAt < claim.endsAt else { return }
    granted.withLock { granted in
      guard granted.count < Self.capacity else { return }
      let place = (granted.lastIndex { $0.dueAt <= claim.dueAt } ?? -1) + 1
      granted.insert(claim, at: place)
    }
    alarm.ring()
  }

  func run() async throws {
    try? await cancelWhenGracefulShutdown {
      while true {
        guard let next = self.granted.withLock({ $0.first?.dueAt }) else {
          try await self.alarm.wait()
          continue
        }
        // Nothing is due earlier that comes meanwhile.
        try await self.time.sleep(until: next)
        await Crowd.run(self.takeDue()) { await self.look(after: $0) }
      }
    }
  }

  private func takeDue() -> [Claim] {
    let now = time.now
    return granted.withLock { granted in
      let count = granted.firstIndex { $0.dueAt > now } ?? granted.count
      defer { granted.removeFirst(count) }
      return Array(granted.prefix(count))
    }
  }

  private func look(after claim: Claim) async {
    do {
      // Mostly a sidecar has taken it over long since.
      let claimant = try await claims.claimant(
        claim.key, token: claim.token, deadline: time.now + Self.storeTime)
      guard claimant != nil, try await !hasPod(claim.key, claim.token) else { return }
      claims.giveBack(claim.key, token: claim.token)
      metrics.released(.unclaimed)
      logger.notice("gave back a claim without a Pod", metadata: ["key": "\(claim.key)"])
    } catch {
      logger.info(
        "it is not known whether a claim has a Pod",
        metadata: ["key": "\(claim.key)", "reason": "\(error)"])
      var claim = claim
      claim.dueAt = time.now + Self.pause
      enter(claim)
    }
  }
}
