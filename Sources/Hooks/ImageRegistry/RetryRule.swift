/// Decides which requests to a registry are repeated: those that containerd repeats (`retryRequest` and
/// `doWithTransportRetries` in its `core/remotes/docker/resolver.go`).
struct RetryRule {
  private static let maximumAttempts = 5

  private let isLastServer: Bool
  private var attempts = 0
  private var lastStatus: Int?

  /// - Parameter isLastServer: False for a mirror, after whose failure the next server is asked instead.
  init(isLastServer: Bool) { self.isLastServer = isLastServer }

  /// Notes an attempt, and returns whether to make another.
  ///
  /// - Parameter status: Nil if the connection closed or timed out without a complete response.
  mutating func repeats(after status: Int?) -> Bool {
    attempts += 1
    let previous = exchange(&lastStatus, with: status)
    guard attempts < Self.maximumAttempts else { return false }
    return switch status {
    case 408, 429: true
    case 500, 503, 504: isLastServer && status != previous
    case nil: isLastServer
    default: false
    }
  }
}
