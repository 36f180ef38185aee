import Kubernetes

/// The entries of one key, and their order.
package struct KeyQueue: Sendable {
  /// By UID.
  package let entries: [String: QueueEntry]
  /// The value of each PriorityClass, by name.
  let priorities: [String: Int]
  let defaultClass: String?

  /// Whether `left` is ahead of `right`: by priority, and then by submission.
  package func isAhead(_ left: QueueEntry, of right: QueueEntry) -> Bool {
    let (first, second) = (rank(of: left), rank(of: right))
    if first != second { return first < second }
    return (left.arrival, left.queuedAt, left.reference.name)
      < (right.arrival, right.queuedAt, right.reference.name)
  }

  /// A Job's Pods count as submitted with it, so that a Job that has begun can finish. Those of a Job
  /// that started its Pods together come before all others, because the running ones may wait for them.
  private func rank(of entry: QueueEntry) -> (Int, Int, String, Int, Int) {
    let job = entry.ownerUID.flatMap { entries[$0] }
    let submitted = job ?? entry
    let priority =
      entry.priority ?? (entry.priorityClass ?? defaultClass).flatMap { priorities[$0] } ?? 0
    return (
      job?.size ?? 0 > 1 ? 0 : 1, -priority, submitted.createdAt, submitted.arrival,
      submitted.queuedAt
    )
  }
}
