import Synchronization

/// Assigns a local time to each ``Timestamp`` of a state that is being decoded.
package final class TimestampObserver: Sendable {
  /// The observer's key in a decoder's `userInfo`.
  static let key = CodingUserInfoKey(rawValue: "observer")

  private let firstSeen: @Sendable (_ id: String) -> Duration
  private let assigned = Mutex<[String: Duration]>([:])

  init(firstSeen: @escaping @Sendable (_ id: String) -> Duration) { self.firstSeen = firstSeen }

  /// The times that were assigned, by ID.
  var observations: [String: Duration] { assigned.withLock { $0 } }

  func observe(_ id: String) -> Duration {
    let time = firstSeen(id)
    assigned.withLock { $0[id] = time }
    return time
  }
}
