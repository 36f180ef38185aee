import Core
import EtcdClient
import PodContract
import Synchronization

/// Shares one etcd lease among the claims that are made within a second, which saves a write per
/// claim. A claim is a lock that the admission webhook takes for a new Pod.
///
/// A lock's token is derived from its lease and must be unique, so a lease is handed out at most
/// once for each lock.
final class EtcdLeasePool: Sendable {
  private typealias Request = SharedTask<Result<TimedEtcdLease, EtcdError>>

  private struct Current {
    var lease: TimedEtcdLease
    var usedKeys: Set<NamespacedKey> = []
  }

  private struct State {
    var current: [Duration: Current] = [:]
    var requests: [Duration: Request] = [:]
  }

  /// How long a lease is handed out. Its TTL is longer than requested by the same amount.
  static let sharingWindow = Duration.seconds(1)
  /// The maximum number of distinct TTLs. The pool is emptied when it is reached.
  private static let capacity = 64
  /// The time limit for a grant request, which all waiting callers share.
  private static let grantTimeout = Duration.seconds(5)

  private let state = Mutex(State())
  private let time: any TimeSource
  /// Requests a lease, given a TTL and a timeout.
  private let grant: @Sendable (Duration, Duration) async -> Result<TimedEtcdLease, EtcdError>

  init(
    time: any TimeSource,
    grant: @escaping @Sendable (Duration, Duration) async -> Result<TimedEtcdLease, EtcdError>
  ) {
    self.time = time
    self.grant = grant
  }

  convenience init(_ etcd: EtcdBackend) {
    self.init(time: etcd.time) { ttl, timeout in
      do throws(EtcdError) {
        return .success(try await etcd.grantLease(ttl: ttl, deadline: etcd.time.now + timeout))
      } catch {
        return .failure(error)
      }
    }
  }

  /// Returns a shared lease for a lock, or nil if the current one was already used for this key.
  /// The caller then needs its own lease.
  func lease(
    for key: NamespacedKey, ttl: Duration, deadline: Duration
  ) async throws(EtcdError) -> TimedEtcdLease? {
    let lease = try await currentLease(ttl: ttl, deadline: deadline)
    // Mutate in place. Copying the set for each claim would cost more than the claim.
    let isNew = state.withLock { state in
      guard state.current[ttl]?.lease.id == lease.id else { return false }
      return state.current[ttl]?.usedKeys.insert(key).inserted == true
    }
    return isNew ? lease : nil
  }

  /// Returns a shared lease. It has at least `ttl` left, unless etcd was slow to grant it.
  private func currentLease(
    ttl: Duration, deadline: Duration
  ) async throws(EtcdError) -> TimedEtcdLease {
    while true {
      let now = time.now
      enum Next {
        case use(TimedEtcdLease)
        case wait(Request, isInitiator: Bool)
      }
      let next: Next = state.withLock { state in
        if let running = state.requests[ttl] { return .wait(running, isInitiator: false) }
        if let lease = state.current[ttl]?.lease, now - lease.start < Self.sharingWindow {
          return .use(lease)
        }
        // Time out just before the initiating caller does, so that it sees the members' errors.
        let timeout = min(Self.grantTimeout, (deadline - now) * 0.9)
        let request = Request { [grant] in
          let result = await grant(ttl + Self.sharingWindow, timeout)
          self.state.withLock { state in
            state.requests[ttl] = nil
            if state.current.count >= Self.capacity { state.current = [:] }
            if case .success(let lease) = result { state.current[ttl] = Current(lease: lease) }
          }
          return result
        }
        state.requests[ttl] = request
        return .wait(request, isInitiator: true)
      }
      switch next {
      case .use(let lease): return lease
      case .wait(let request, let isInitiator):
        guard deadline > now, let result = await request.value(within: deadline - now, time: time)
        else {
          throw Task.isCancelled
            ? .cancelled
            : EtcdError(.unavailable, "no lease was granted in time")
        }
        switch result {
        // Use it even if the grant outlasted the sharing window. Another would be no faster.
        case .success(let lease): return lease
        // Retry another caller's timeout, because its deadline may have been earlier.
        case .failure(let error): if isInitiator || error.kind != .unavailable { throw error }
        }
      }
    }
  }

  /// Allows the lease to be used for `key` again, after an attempt that certainly wrote nothing.
  func putBack(_ lease: EtcdLease, for key: NamespacedKey, ttl: Duration) {
    state.withLock { state in
      if state.current[ttl]?.lease.id == lease { state.current[ttl]?.usedKeys.remove(key) }
    }
  }

  /// Stops handing out a lease that etcd no longer has.
  func drop(_ lease: EtcdLease, ttl: Duration) {
    state.withLock { state in
      if state.current[ttl]?.lease.id == lease { state.current[ttl] = nil }
    }
  }
}
