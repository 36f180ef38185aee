import Coordination
import Core
import PodContract
import TestSupport
import Testing

/// Clients that acquire, renew, release and abandon one lock at random, and record what they hold.
enum RandomHolders {
  static let key = NamespacedKey(namespace: "team", key: "model")
  private static let ttl = Duration.milliseconds(1500)

  /// The interval in which a holder believed that it held the lock, and its fencing tokens.
  struct HoldInterval: Sendable {
    let pod: String
    let from: Duration
    var until: Duration
    let first: UInt64
    var last: UInt64
  }

  struct HoldLog: Sendable {
    private var byToken: [Token: HoldInterval] = [:]
    var intervals: [HoldInterval] { byToken.values.sorted { $0.from < $1.from } }

    func last(of token: Token) -> UInt64? { byToken[token]?.last }
    func until(of token: Token) -> Duration { byToken[token]?.until ?? .zero }

    func expectNoOverlapAndIncreasingTokens() {
      for (one, next) in zip(intervals, intervals.dropFirst()) {
        #expect(one.until <= next.from, "\(one) \(next)")
        #expect(one.last < next.first, "\(one) \(next)")
      }
    }

    mutating func recordGrant(_ grant: LockGrant, _ pod: String) {
      let now = time.now
      // A holder that was stalled for the whole grant never held the lock.
      guard now < grant.validUntil else { return }
      byToken[grant.token] = HoldInterval(
        pod: pod, from: now, until: grant.validUntil, first: grant.fencingToken,
        last: grant.fencingToken)
    }

    mutating func extended(_ grant: LockGrant) {
      byToken[grant.token]?.until = grant.validUntil
      byToken[grant.token]?.last = grant.fencingToken
    }

    mutating func ended(_ token: Token) {
      let until = min(until(of: token), time.now)
      byToken[token]?.until = until
    }
  }

  /// Acquires the lock if it is free, holds it for a while, and then releases or abandons it.
  ///
  /// Each request goes to any of `stores`.
  static func runRound(
    as pod: String, on stores: [any LockStore], _ holdLog: Observed<HoldLog>,
    using random: inout SeededRandom
  ) async {
    var store: any LockStore { stores[Int.random(in: stores.indices)] }
    let holder = Holder.pod(pod, uid: Bool.random(using: &random) ? "\(pod)-uid" : nil)
    let testTimeout = Duration.milliseconds(Int.random(in: 20...1500, using: &random))
    let acquisition = try? await store.acquire(
      key, as: holder, ttl: ttl, deadline: time.now + testTimeout)
    guard let grant = acquisition?.grant else {
      try? await Task.sleep(for: .milliseconds(Int.random(in: 1...60, using: &random)))
      return
    }
    holdLog.update { $0.recordGrant(grant, pod) }
    let bound = Holder.pod(pod, uid: "\(pod)-uid")
    for _ in 0..<Int.random(in: 0...4, using: &random) {
      try? await Task.sleep(for: .milliseconds(Int.random(in: 0...150, using: &random)))
      let knowing = Bool.random(using: &random) ? holdLog.current.last(of: grant.token) : nil
      let result = try? await store.extend(
        key, .init(token: grant.token, fencingToken: knowing), as: bound, ttl: ttl,
        deadline: time.now + .milliseconds(600))
      if let next = result?.grant {
        holdLog.update { $0.extended(next) }
      } else if result?.isNotHeld == true {
        // The lock must not be lost during its grant, whatever fails.
        #expect(holdLog.current.until(of: grant.token) <= time.now)
        return
      }
    }
    switch Int.random(in: 0..<3, using: &random) {
    case 0:
      holdLog.update { $0.ended(grant.token) }
      _ = try? await store.release(
        key, token: grant.token, podUID: bound.podUID, deadline: time.now + .seconds(1))
    case 1:
      holdLog.update { $0.ended(grant.token) }
      store.releaseInBackground(key, token: grant.token, podUID: bound.podUID)
    default: break  // It crashes: the grant runs out.
    }
  }
}
