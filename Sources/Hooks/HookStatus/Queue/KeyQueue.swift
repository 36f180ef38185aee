import Kubernetes

/// The entries of one key, and their order.
package struct KeyQueue: Sendable {
  /// By UID.
  package let entries: [String: QueueEntry]
  /// The value of each PriorityClass, by name.
  let priorities: [String: Int]
  let defaultClass: String?

  /// Returns the Job of a Pod, if that is in the queue too.
  package func job(of pod: QueueEntry) -> QueueEntry? { pod.ownerUID.flatMap { entries[$0] } }

  /// Whether `left` is ahead of `right`: by priority, and then by submission.
  package func isAhead(_ left: QueueEntry, of right: QueueEntry) -> Bool {
    let (first, second) = (rank(of: left), rank(of: right))
    if first != second { return first < second }
    return (left.arrival, left.queuedAt, left.reference.name)
      < (right.arrival, right.queuedAt, right.reference.name)
  }

  /// The Pods of a Job that has had its turn come before all others.
  private func rank(of entry: QueueEntry) -> (Int, Int, String) {
    let priority =
      entry.priority ?? (entry.priorityClass ?? defaultClass).flatMap { priorities[$0] } ?? 0
    return (job(of: entry) == nil ? 1 : 0, -priority, entry.createdAt)
  }
}
