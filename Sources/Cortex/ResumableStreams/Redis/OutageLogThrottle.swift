/// Decides which Redis outages and recoveries to log, so that flapping does not flood the log.
struct OutageLogThrottle {
  /// The minimum time between two logged outages.
  static let interval = Duration.seconds(60)

  private var isUnavailable = false
  private var reportedAt: Duration?
  private var isReported = false

  /// Records the store's status. Returns whether to log it.
  mutating func record(isUnavailable: Bool, at now: Duration) -> Bool {
    guard isUnavailable != self.isUnavailable else { return false }
    self.isUnavailable = isUnavailable
    if !isUnavailable {
      defer { isReported = false }
      return isReported
    }
    if let reportedAt, now - reportedAt < Self.interval { return false }
    reportedAt = now
    isReported = true
    return true
  }
}
