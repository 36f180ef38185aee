import Kubernetes

/// What the planners have found out in one pass, for the reports.
struct KeyFindings: Sendable {
  /// The entries of the queue that have their turn.
  var turns: [AdmittedEntry] = []
  /// Why the API server has refused the queue's change of an entry, by UID.
  var refusedEntries: [String: String] = [:]
  /// What is wrong with Deployments, and with the entries that have their turn.
  var problems: [WorkloadReference: Problem] = [:]
  /// The workloads that wait for no other workload's Pods without the key.
  var incumbents: Set<WorkloadReference> = []
  /// Whether a deferred Pod's application still runs in a Pod without the key.
  var isServedUnguarded = false
}
