/// What the webhook has found out about a Pod from Kubernetes. The raw value is that of the label
/// ``HookIdentity/conditionLabel``.
package enum PodCondition: String, Sendable {
  /// Its sidecar requests nothing yet, because its workload still has Pods without the key, or because
  /// it is not prepared or not needed to replace a Pod of another revision.
  case deferred
  /// The application cannot run, because it keeps crashing or its containers cannot be created. The
  /// Pods of the queue get ``withdrawn`` instead, after their start timeout.
  case failing
  /// The Pod's node is unreachable, and its lock has expired. The webhook is about to delete it.
  case unreachable
  /// The Pod or its Job has given way in the queue, its revision has failed, or its guarded containers have
  /// ended for good. So its application must not start, and its sidecar releases once that has stopped.
  case withdrawn
  /// The Pod's revision is not available yet, and gets no restart. The sidecar acts as for ``withdrawn``.
  case lastRun = "last-run"

  /// Whether the sidecar starts nothing, and releases once only helper containers run.
  package var forbidsStart: Bool { self == .withdrawn || self == .lastRun }
}
