import Synchronization

/// A small thread-safe cache that evicts the least recently used entry.
final class BoundedCache<Key: Hashable & Sendable, Value: Sendable>: Sendable {
  private struct Entry {
    let value: Value
    let created = ContinuousClock.now
    var used = ContinuousClock.now
  }

  private let capacity: Int
  private let lifetime: Duration?
  private let entries = Mutex<[Key: Entry]>([:])

  init(capacity: Int, lifetime: Duration? = nil) {
    self.capacity = capacity
    self.lifetime = lifetime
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
        if entries.count > capacity, let oldest = entries.min(by: { $0.value.used < $1.value.used })
        {
          entries[oldest.key] = nil
        }
      }
    }
  }
}
