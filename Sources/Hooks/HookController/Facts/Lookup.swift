import HookFacts
import Kubernetes
import PodContract

/// A question for the API server that no informer answers.
///
/// A rule asks with ``KeyAction/lookUp(_:)``, and goes on. ``LookupResolver`` sends the request beside the
/// key's rules, and the next view after the response has it in ``KeyView/answers``.
enum Lookup: Sendable, Hashable {
  /// Whether a Pod does not exist. That cannot change back, because the reference has a UID.
  case isGone(ObjectReference)
  /// Whether a Pod's sidecar trusts none of the webhook's present CAs.
  case hasObsoleteCA(ObjectReference)
  /// Whether a Pod without the sidecar runs its application.
  case isServing(ObjectReference)
  case unguardedPods(WorkloadReference)
  /// The name of the node that has a Pod's `ReadWriteOnce` volume, or ``Answer/no``.
  case volumeNode(ObjectReference)
  /// What is wrong with a volume of a Pod that a second node must not mount. Otherwise ``Answer/movable`` or
  /// ``Answer/immovable(_:)``, or ``Answer/no`` from a hook that moves no disks.
  case unsafeVolume(ObjectReference)
  /// The ConfigMaps and Secrets that the templates of both ReplicaSets use.
  case sharedSettings(WorkloadReference, WorkloadReference)
  /// A Pod's disks, and their other users on the nodes that have these volumes in use.
  case disks(ObjectReference, on: [String: Set<String>])
  /// The message of the last Warning Event about an object, or ``Answer/no``.
  ///
  /// - Parameter since: Earlier Events are left out. In Unix milliseconds.
  case warning(ObjectReference, WarningKind, since: Int = 0)

  /// The step of a Pod's start that an Event is about.
  enum WarningKind: Sendable {
    /// A controller could not create a Pod.
    case creation
    case scheduling
    /// Anything that Kubernetes reports from the Pod's node.
    case startup
    /// That, or what a hook has reported about the Pod's sidecar. Only reports ask for it.
    case startupOrSidecar

    private static let sidecarReasons: Set<String> = [
      "StoreUnreachable", "SidecarCAObsolete", "SupervisorNotVisible", "PodOutdated",
    ]

    func includes(_ event: WarningEvent) -> Bool {
      if HookIdentity.isEventReporter(event.reporter) {
        return self == .startupOrSidecar && Self.sidecarReasons.contains(event.reason)
      }
      return switch self {
      case .creation: event.reason == "FailedCreate"
      case .scheduling: event.reason == "FailedScheduling"
      // The probe of a sidecar fails whenever that waits.
      case .startup, .startupOrSidecar: !["FailedScheduling", "Unhealthy"].contains(event.reason)
      }
    }
  }

  enum Answer: Sendable, Equatable {
    case yes
    case no
    case pods(UnguardedPods)
    case message(String)
    case names([String])
    /// All persistent volumes are disks that can be taken from the Pod's node.
    case movable
    /// A second node may mount the volumes, but Kubernetes decides when, for this reason.
    case immovable(String)
    case disks(DiskClient.Usage)
    /// The request has failed.
    case unknown

    var message: String? { if case .message(let text) = self { text } else { nil } }
    var diskUsage: DiskClient.Usage? { if case .disks(let usage) = self { usage } else { nil } }
  }

  /// Whether only an Event or a gauge waits for the answer.
  var onlyExplains: Bool {
    switch self {
    case .warning, .hasObsoleteCA, .isServing, .sharedSettings: true
    case .isGone, .unguardedPods, .volumeNode, .unsafeVolume, .disks: false
    }
  }

  /// What the scheduler or, once the Pod has a node, Kubernetes has last said against starting it.
  static func warning(about pod: ManagedPod) -> Lookup {
    .warning(pod.reference, pod.node == nil ? .scheduling : .startup)
  }
}
