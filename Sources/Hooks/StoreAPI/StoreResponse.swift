import Coordination
import Core
import PodContract

/// The body of a store API response, with the fields that its operation returns. It leaves out what
/// sidecars do not use. Counts are `UInt32`, so that no sum of them overflows.
struct StoreResponse: StoreMessage {
  static let maximumBytes = 512 << 10
  static let maximumValues = 4096

  /// Why the request failed.
  var message: String?
  /// Whether a release or a renewal had an effect, or a notice is posted.
  var done: Bool?
  /// The lock or permit that the caller now holds. A grant's end is not sent, because it is on the
  /// webhook's clock.
  var token: Token?
  var fencingToken: UInt64?
  /// The write after which the caller can bind a witness.
  var renewalID: String?
  /// Whether the last holder is the one in the request, if that names one. A sidecar of release 0.1.0
  /// that has named one takes a missing value for false.
  var isLastHolder: Bool?
  var witness: WitnessBinding?
  var promise: Witness.Promise?
  var owner: Owner?
  var firstWaiter: Holder?
  var position: Position?
  var counts: Counts?
  var permits: [InFlightPermit]?
  var overLength: Int64?
  var credentials: SidecarCredentials?
  /// Whether the caller has each kind of notice. This saves it the requests for them.
  var isOverdue: Bool?
  var isStranded: Bool?
  var isRefused: Bool?

  /// Returns nil if the response does not report notices.
  func noticeReport(askedAt time: Duration) -> NoticeReport? {
    guard let isOverdue, let isStranded, let isRefused else { return nil }
    return NoticeReport(
      isPosted: [.overdue: isOverdue, .stranded: isStranded, .refused: isRefused], time: time)
  }

  func grant(validUntil: Duration) -> LockGrant? {
    guard let token, let fencingToken else { return nil }
    return LockGrant(
      token: token, fencingToken: fencingToken, validUntil: validUntil, renewalID: renewalID)
  }

  struct Owner: Codable {
    private let token: Token
    private let holder: Holder?
    private let timeLeft: Int64?
    private let isWaiting: Bool
    private let position: Position?

    init(_ owner: LockOwnership) {
      token = owner.record.token
      holder = owner.record.holder
      timeLeft = owner.timeLeft?.inMilliseconds
      isWaiting = owner.isWaiting
      position = owner.position.map(Position.init)
    }

    var value: LockOwnership {
      LockOwnership(
        record: LockRecord(token: token, holder: holder),
        timeLeft: timeLeft.map { .milliseconds(max($0, 0)) }, isWaiting: isWaiting,
        position: position?.value)
    }
  }

  struct Position: Codable {
    private let ahead: UInt32
    private let arrival: UInt64

    init(_ position: QueuePosition) {
      ahead = UInt32(clamping: position.ahead)
      arrival = position.arrival
    }

    var value: QueuePosition { QueuePosition(ahead: Int(ahead), arrival: arrival) }
  }

  struct Counts: Codable {
    private let length: UInt32?
    private let free: UInt32
    private let inFlight: UInt32
    private let stale: UInt32
    private let waiting: UInt32

    init(_ counts: SemaphoreCounts) {
      length = counts.length.map { UInt32(clamping: $0) }
      free = UInt32(clamping: counts.free)
      inFlight = UInt32(clamping: counts.inFlight)
      stale = UInt32(clamping: counts.stale)
      waiting = UInt32(clamping: counts.waiting)
    }

    var value: SemaphoreCounts {
      SemaphoreCounts(
        length: length.map { Int($0) }, free: Int(free), inFlight: Int(inFlight),
        stale: Int(min(stale, inFlight)), waiting: Int(waiting), oldest: nil, reclaimed: 0, lost: 0,
        overLength: .zero)
    }
  }

  struct InFlightPermit: Codable {
    private let token: Token
    private let holder: Holder?
    private let heartbeatAge: Int64

    init(_ permit: Permit) {
      token = permit.token
      holder = permit.holder
      heartbeatAge = permit.renewalAge.inMilliseconds
    }

    var value: Permit {
      Permit(token: token, holder: holder, renewalAge: .milliseconds(max(heartbeatAge, 0)))
    }
  }
}
