import Coordination
import Core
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

    mutating func recordGrant(_ lease: LockGrant, _ pod: String) {
      let now = time.now
      // A holder that was stalled for the whole lease never held the lock.
      guard now < lease.validUntil else { return }
      byToken[lease.token] = HoldInterval(
        pod: pod, from: now, until: lease.validUntil, first: lease.fencingToken,
        last: lease.fencingToken)
    }

    mutating func extended(_ lease: LockGrant) {
      byToken[lease.token]?.until = lease.validUntil
      byToken[lease.token]?.last = lease.fencingToken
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
    guard let lease = acquisition?.lease else {
      try? await Task.sleep(for: .milliseconds(Int.random(in: 1...60, using: &random)))
      return
    }
    holdLog.update { $0.recordGrant(lease, pod) }
    let bound = Holder.pod(pod, uid: "\(pod)-uid")
    for _ in 0..<Int.random(in: 0...4, using: &random) {
      try? await Task.sleep(for: .milliseconds(Int.random(in: 0...150, using: &random)))
      let knowing = Bool.random(using: &random) ? holdLog.current.last(of: lease.token) : nil
      let result = try? await store.extend(
        key, .init(token: lease.token, fencingToken: knowing), as: bound, ttl: ttl,
        deadline: time.now + .milliseconds(600))
      if let next = result?.lease {
        holdLog.update { $0.extended(next) }
      } else if result?.isNotHeld == true {
        // The lock must not be lost during its lease, whatever fails.
        #expect(holdLog.current.until(of: lease.token) <= time.now)
        return
      }
    }
    switch Int.random(in: 0..<3, using: &random) {
    case 0:
      holdLog.update { $0.ended(lease.token) }
      _ = try? await store.release(
        key, token: lease.token, podUID: bound.podUID, deadline: time.now + .seconds(1))
    case 1:
      holdLog.update { $0.ended(lease.token) }
      store.releaseInBackground(key, token: lease.token, podUID: bound.podUID)
    default: break  // It crashes: the lease runs out.
    }
  }
}
