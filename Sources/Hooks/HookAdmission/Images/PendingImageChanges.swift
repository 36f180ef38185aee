/// The changes that ``ImageArchive`` has yet to write: the latest of each key, by namespace.
///
/// When it is full, the namespace with the most bytes loses its changes.
struct PendingImageChanges: Sendable {
  struct Change: Sendable {
    /// The entry's new value; nil removes the entry.
    let value: String?
    /// When to stop retrying, on the monotonic clock.
    let expiry: Duration

    /// The approximate memory, with the key.
    var bytes: Int { 256 + (value?.utf8.count ?? 0) }
  }

  static let maximumBytes = 4 << 20

  private(set) var changes: [String: [String: Change]] = [:]
  private var bytes: [String: Int] = [:]

  /// Adds a change, unless the key has a newer one.
  mutating func add(_ change: Change, for key: String, in namespace: String) {
    if let existing = changes[namespace]?[key] {
      if existing.expiry > change.expiry { return }
      bytes[namespace, default: 0] -= existing.bytes
    }
    changes[namespace, default: [:]][key] = change
    bytes[namespace, default: 0] += change.bytes
    while bytes.values.reduce(0, +) > Self.maximumBytes {
      guard let largest = bytes.max(by: { $0.value < $1.value }) else { return }
      changes[largest.key] = nil
      bytes[largest.key] = nil
    }
  }
}
