import Core
import Synchronization

/// Limits the rate of one Pod's requests to the store API, so that it cannot keep the API server
/// busy. A sidecar needs a few per second.
final class PodRateLimit: Sendable {
  static let requestsPerSecond = 20
  /// How many requests a Pod that has been quiet can send without a pause.
  static let burst = 100

  private struct State {
    /// When each Pod's requests so far would have been sent at the allowed rate, by UID.
    var paidUntil: [String: Duration] = [:]
    var prunedAt = Duration.zero
  }

  private static let interval = Duration.seconds(1) / requestsPerSecond

  private let time: any TimeSource
  private let state = Mutex(State())

  init(time: any TimeSource) { self.time = time }

  /// Counts a request, or throws if the Pod has sent too many.
  func countRequest(of podUID: String) throws(StoreAPIError) {
    let now = time.now
    let isAllowed = state.withLock { state in
      if now - state.prunedAt > .seconds(60) {
        state.paidUntil = state.paidUntil.filter { $0.value > now }
        state.prunedAt = now
      }
      let paidUntil = max(state.paidUntil[podUID] ?? now, now) + Self.interval
      guard paidUntil <= now + Self.interval * Self.burst else { return false }
      state.paidUntil[podUID] = paidUntil
      return true
    }
    guard isAllowed else {
      throw StoreAPIError(
        .throttled,
        "a Pod can send \(Self.requestsPerSecond) requests per second; try again in a second")
    }
  }
}
