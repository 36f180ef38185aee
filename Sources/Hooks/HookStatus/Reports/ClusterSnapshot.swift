import Core
package import PodContract

/// What `status` and the operator's page take from the API server: the queue, and the leader's reports.
package struct ClusterSnapshot: Sendable {
  let queue: QueueSnapshot
  /// The reports of each key. A shared semaphore has one for each namespace.
  private let statuses: [NamespacedKey: [KeyStatus]]

  package init(queue: QueueSnapshot = QueueSnapshot(), _ objects: [KeyStatusResource.Object] = []) {
    self.queue = queue
    statuses = objects.sorted { $0.id.namespace < $1.id.namespace }.reduce(into: [:]) {
      all, object in
      guard let status = object.status, NamespacedKey.isValid(key: status.key) else { return }
      all[queue.limits.resolve(status.key, in: object.id.namespace), default: []].append(status)
    }
  }

  func statuses(of key: NamespacedKey) -> [KeyStatus] { statuses[Self.shortened(key)] ?? [] }

  /// Returns the keys that have a report but are not in the store, followed by `stored`.
  package func keys(beside stored: [NamespacedKey]) -> [NamespacedKey] {
    Set(statuses.keys).subtracting(stored.map(Self.shortened)).sorted {
      $0.description < $1.description
    } + stored
  }

  private static func shortened(_ key: NamespacedKey) -> NamespacedKey {
    NamespacedKey(
      namespace: key.namespace, key: key.key.truncated(toBytes: KeyStatus.maximumKeyBytes))
  }
}
