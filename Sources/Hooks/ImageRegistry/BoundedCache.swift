import Core
import Synchronization

/// A small thread-safe cache that evicts the least recently used entry of the owner with the most.
final class BoundedCache<Key: Hashable & Sendable, Value: Sendable>: Sendable {
  private struct Entry {
    let value: Value
    let created = ContinuousClock.now
    var used = ContinuousClock.now
  }

  private let capacity: Int
  private let lifetime: Duration?
  private let owner: @Sendable (Key) -> String
  private let entries = Mutex<[Key: Entry]>([:])

  init(
    capacity: Int, lifetime: Duration? = nil,
    owner: @escaping @Sendable (Key) -> String = { _ in "" }
  ) {
    self.capacity = capacity
    self.lifetime = lifetime
    self.owner = owner
  }

  subscript(key: Key) -> Value? {
    get {
      entries.withLock { entries in
        guard let entry = entries[key] else { return nil }
        if let lifetime, entry.created + lifetime < .now { return nil }
        entries[key]?.used = .now
        return entry.value
      }
    }
    set {
      entries.withLock { entries in
        entries[key] = newValue.map { Entry(value: $0) }
        guard entries.count > capacity else { return }
        let largest = entries.largestGroup { owner($0.key) }
        if let oldest = largest.min(by: { $0.value.used < $1.value.used }) {
          entries[oldest.key] = nil
        }
      }
    }
  }
}
