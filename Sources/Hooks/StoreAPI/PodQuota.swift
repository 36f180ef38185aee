import Coordination
import PodContract
import Synchronization

/// Limits what one Pod can take from the store API, so that it cannot use up the webhook's
/// connections or fill its cache with Leases. A sidecar needs one key and two concurrent requests.
final class PodQuota: Sendable {
  static let maximumRequests = 16
  static let maximumKeys = 16
  /// A Pod's keys are forgotten once it has sent no request for this long.
  static let idleTimeout = Duration.seconds(3600)

  private struct Usage {
    var requests = 0
    var keys: Set<NamespacedKey> = []
    var lastRequest = Duration.zero
  }

  private struct State {
    /// By Pod UID.
    var pods: [String: Usage] = [:]
    var nextSweep = Duration.zero
  }

  private let state = Mutex(State())

  /// Counts a request. Unless this throws, ``endRequest(of:)`` must follow.
  func beginRequest(of podUID: String, now: Duration) throws(StoreAPIError) {
    let isAllowed = state.withLock { state in
      if now >= state.nextSweep {
        state.pods = state.pods.filter { now - $0.value.lastRequest < Self.idleTimeout }
        state.nextSweep = now + Self.idleTimeout / 10
      }
      guard state.pods[podUID, default: Usage()].requests < Self.maximumRequests else {
        return false
      }
      state.pods[podUID, default: Usage()].requests += 1
      state.pods[podUID]?.lastRequest = now
      return true
    }
    guard isAllowed else {
      throw StoreAPIError(.forbidden, "a Pod can have \(Self.maximumRequests) requests at a time")
    }
  }

  func endRequest(of podUID: String) { state.withLock { $0.pods[podUID]?.requests -= 1 } }

  /// Counts the key of a request that has begun.
  func use(_ key: NamespacedKey, by podUID: String) throws(StoreAPIError) {
    let isAllowed = state.withLock { state in
      let keys = state.pods[podUID]?.keys ?? []
      if keys.contains(key) { return true }
      guard keys.count < Self.maximumKeys else { return false }
      state.pods[podUID]?.keys.insert(key)
      return true
    }
    guard isAllowed else {
      throw StoreAPIError(.forbidden, "a Pod can use at most \(Self.maximumKeys) keys")
    }
  }
}
