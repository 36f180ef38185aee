/// Why a lock was lost. The raw value is the `reason` label of `lock_lost_total`.
enum LossReason: String, CaseIterable, Sendable {
  /// The grant was about to expire and could not be renewed.
  case expiring
  /// The store reported that the lock is gone or has another holder.
  case taken
  /// A restarted sidecar could not resume the grant of its predecessor.
  case absent

  var message: String {
    switch self {
    case .expiring: "it could not be renewed in time"
    case .taken: "the store reports that it has expired, was released or has another holder"
    case .absent: "the sidecar was down for longer than the lock lasts"
    }
  }
}
