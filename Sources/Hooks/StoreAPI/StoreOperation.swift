/// An operation of the store API, through which sidecars use the webhook's Lease stores. Each is a
/// POST to `/v1/<raw value>`, and corresponds to a method of `LockHolderStore`,
/// `PermitHolderStore`, `NoticeReader` or `Witness`.
enum StoreOperation: String, CaseIterable, Sendable {
  case acquire = "locks/acquire"
  case renewLock = "locks/extend"
  case releaseLock = "locks/release"
  case inspect = "locks/inspect"
  case leaveLockQueue = "locks/leave"
  case watchLockQueue = "locks/watch"
  case bind = "locks/bind"
  /// Its bearer token is a witness's ticket.
  case promise = "locks/promise"
  case reconcile = "permits/reconcile"
  case acquirePermit = "permits/pop"
  case renewPermit = "permits/heartbeat"
  case releasePermit = "permits/release"
  case counts = "permits/counts"
  case permit = "permits/get"
  case ownPermits = "permits/list"
  case joinPermitQueue = "permits/join"
  case leavePermitQueue = "permits/leave"
  case watchPermitQueue = "permits/watch"
  case readNotice = "notices/read"

  private static let prefix = "/v1/"

  init?(path: String) {
    guard path.hasPrefix(Self.prefix) else { return nil }
    self.init(rawValue: String(path.dropFirst(Self.prefix.count)))
  }

  var isWatch: Bool { self == .watchLockQueue || self == .watchPermitQueue }
  var isRenewal: Bool { self == .renewLock || self == .renewPermit }
  /// Whether it asks for a lock, a permit or a place in their wait queues.
  var isAcquisition: Bool { [.acquire, .acquirePermit, .joinPermitQueue].contains(self) }
  /// Whether a delay can stop no holder and keeps nothing held.
  var canWait: Bool { isWatch || isAcquisition || self == .readNotice }
  /// Whether its response can bring a new token. A holder's token works at the API server only once the
  /// Lease has its ID, so a request that stores nothing must not replace it.
  var issuesTokens: Bool { isRenewal || isAcquisition }
  var path: String { Self.prefix + rawValue }
}
