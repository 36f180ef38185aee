package import PodContract

/// The whole state of one lock or semaphore, as a value that is read and replaced atomically.
package protocol KeyState: Sendable, Equatable, Codable {
  /// The state of a key that has never been used.
  init()

  /// The IDs of the waiters that may acquire now, or nil if nothing is free. Waiters are woken when
  /// this changes.
  var nextInQueue: [String]? { get }

  /// Releases the lock or permit with this token, as in ``HolderStore``.
  mutating func release(_ token: Token, podUID: String?, now: Duration) -> Bool
}
