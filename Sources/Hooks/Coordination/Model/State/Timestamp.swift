import Core
import Synchronization

/// An event in a stored state, such as a renewal, whose age each process measures on its own
/// monotonic clock.
///
/// Only the ID is stored. A process counts from when it first saw that ID, which is never before the
/// event. So an entry can expire late but never early, and no two clocks are ever compared.
struct Timestamp: Sendable, Equatable, Codable {
  /// `<Unix milliseconds>-<random>`. The time of day is only for display.
  let id: String
  /// When this process first saw the event, on its ``TimeSource``.
  let observedAt: Duration

  /// Creates a new event.
  init(now: Duration) {
    id = "\(SystemTime().unixMilliseconds)-\(String(UInt64.random(in: 0 ... .max), radix: 36))"
    observedAt = now
  }

  /// Needs a ``TimestampObserver`` in the decoder's `userInfo`.
  init(from decoder: any Decoder) throws {
    id = try decoder.singleValueContainer().decode(String.self)
    guard
      let observer = TimestampObserver.key.flatMap({ decoder.userInfo[$0] as? TimestampObserver })
    else {
      throw DecodingError.dataCorrupted(.init(codingPath: [], debugDescription: "no observer"))
    }
    observedAt = observer.observe(id)
  }

  func encode(to encoder: any Encoder) throws {
    var container = encoder.singleValueContainer()
    try container.encode(id)
  }

  static func == (left: Timestamp, right: Timestamp) -> Bool { left.id == right.id }

  /// The writer's time of day, at most in the year 9999.
  static func unixMilliseconds(of id: String) -> Int {
    min(Int(id.prefix { $0 != "-" }) ?? 0, 253_402_300_799_000)
  }
}

/// Assigns a local time to each ``Timestamp`` of a state that is being decoded.
final class TimestampObserver: Sendable {
  /// The observer's key in a decoder's `userInfo`.
  static let key = CodingUserInfoKey(rawValue: "observer")

  private let firstSeen: @Sendable (_ id: String) -> Duration
  private let assigned = Mutex<[String: Duration]>([:])

  init(firstSeen: @escaping @Sendable (_ id: String) -> Duration) { self.firstSeen = firstSeen }

  /// The times that were assigned, by ID.
  var observations: [String: Duration] { assigned.withLock { $0 } }

  fileprivate func observe(_ id: String) -> Duration {
    let time = firstSeen(id)
    assigned.withLock { $0[id] = time }
    return time
  }
}

/// The last renewal of a stored entry, and how long the entry lives after it.
struct Renewal: Sendable, Equatable, Codable {
  let at: Timestamp
  let ttlMilliseconds: Int

  /// - Parameter ttl: Rounded up to whole milliseconds.
  init(now: Duration, ttl: Duration) {
    at = Timestamp(now: now)
    ttlMilliseconds = Int(clamping: (ttl.attoseconds + 999_999_999_999_999) / 1_000_000_000_000_000)
  }

  /// Limited to a thousand years, so that no stored value can make a conversion overflow.
  var ttl: Duration { .milliseconds(min(max(ttlMilliseconds, 0), 31_536_000_000_000)) }

  var expiresAt: Duration { at.observedAt + ttl }
}
