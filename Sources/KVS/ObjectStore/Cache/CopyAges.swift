import Core
import Synchronization

/// Remembers when the origin last confirmed each copy. A forgotten copy is only confirmed again.
final class CopyAges: Sendable {
  /// Bounds the memory to about 6 MiB.
  private static let capacity = 190_000

  private let clock: any TimeSource
  /// Indexed by the hash of a key, which is much smaller than the key.
  private let confirmations = Mutex<[Int: Duration]>([:])

  init(clock: any TimeSource) { self.clock = clock }

  /// Returns the time since a copy was confirmed, if that is known.
  func age(of key: ObjectKey) -> Duration? {
    confirmations.withLock { $0[key.hashValue] }.map { clock.now - $0 }
  }

  /// - Parameter time: When the request to the origin began.
  func confirm(_ key: ObjectKey, at time: Duration) {
    confirmations.withLock { confirmations in
      if confirmations.count >= Self.capacity { confirmations.removeAll(keepingCapacity: true) }
      confirmations[key.hashValue] = time
    }
  }
}
