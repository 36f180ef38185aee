/// A file in which the kubelet shows a sidecar its Pod's current metadata
/// (https://kubernetes.io/docs/concepts/workloads/pods/downward-api/). It is empty if that is unset.
package enum PodInfoFile: String, Sendable {
  /// The annotation with which the Pod opts in to the hook.
  case guarded
  /// The label with its ``PodCondition``.
  case condition

  /// Where the sidecar mounts these files.
  package static let directory = "/var/run/hippocampus/pod"

  package var path: String { "\(Self.directory)/\(rawValue)" }
}
