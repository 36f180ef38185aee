import Synchronization

/// Limits the concurrent requests of one Pod to the store API, so that it cannot use up the webhook's
/// connections. A sidecar needs two.
final class PodQuota: Sendable {
  static let maximumRequests = 16

  /// By Pod UID.
  private let requests = Mutex<[String: Int]>([:])

  /// Counts a request. Unless this throws, ``endRequest(of:)`` must follow.
  func beginRequest(of podUID: String) throws(StoreAPIError) {
    let isAllowed = requests.withLock { requests in
      guard requests[podUID, default: 0] < Self.maximumRequests else { return false }
      requests[podUID, default: 0] += 1
      return true
    }
    guard isAllowed else {
      throw StoreAPIError(.forbidden, "a Pod can have \(Self.maximumRequests) requests at a time")
    }
  }

  func endRequest(of podUID: String) {
    requests.withLock { requests in
      let count = requests[podUID, default: 1] - 1
      requests[podUID] = count > 0 ? count : nil
    }
  }
}
