/// What is worth a line in the log: that the store is away, and that it is back, but not every
/// change of a server that comes and goes.
struct OutageLogThrottle {
  /// A new outage is not news so soon after the last one that was.
  static let interval = Duration.seconds(60)

  private var isUnavailable = false
  private var reportedAt: Duration?
  private var isReported = false

  /// - Returns: whether to report it.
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
