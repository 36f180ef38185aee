package import PodContract

/// The reason that a semaphore operation failed. No permit was taken.
package enum SemaphoreError: Error, Sendable, CustomStringConvertible {
  /// The store failed a request for the permits or for the lock that guards them.
  case store(StoreError)
  /// Another client held the semaphore's lock until the deadline. If that client crashed, the lock
  /// expires after `timeLeft`.
  case lockHeld(NamespacedKey, by: LockRecord, timeLeft: Duration?)
  /// A Pod of exactly-one-pod-hook holds a lock with the same key in the same store.
  case foreignLock(NamespacedKey, by: Holder)
  /// Earlier calls in this process occupied the semaphore until the deadline.
  case busy(NamespacedKey)

  package var description: String {
    switch self {
    case .store(let error): return error.description
    case .lockHeld(let key, let record, let timeLeft):
      let holder = record.holder?.owner ?? "another implementation"
      let seconds = timeLeft.map { Int(($0 / .seconds(1)).rounded(.up)) }
      let advice =
        seconds.map { "if it has crashed, the lock expires in \($0) s" }
        ?? "the lock has no TTL: delete it if its holder has crashed"
      return "\(key): \(holder) holds the lock around the semaphore (\(advice))"
    case .foreignLock(let key, let holder):
      let pod = holder.displayName.isEmpty ? "a Pod" : "Pod \(holder.displayName)"
      return
        "\(key): \(pod) holds a lock of exactly-one-pod-hook under this name; give the two hooks"
        + " different stores or a different --key-prefix"
    case .busy(let key):
      return "\(key): earlier requests for the semaphore used up the timeout"
    }
  }
}
