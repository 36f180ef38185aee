import GrantFile
import PodContract

/// How one Pod is guarded. It is decided before the store is asked for a lock or permit.
package struct PodPlan {
  /// All containers except this hook's own.
  var containers: [ContainerPlan]
  var standby: PodAnnotations.Standby
  /// Whether the Pod has to wait at the sidecar's startup probe instead of in its supervisors.
  var startupGate = StartupGate.never
  /// Whether the sidecar needs a preStop hook to learn that the Pod is terminating.
  var announcesTermination = false
  /// Whether a container can keep the native sidecar from its stop signal after the guarded ones have ended.
  var hasUnguardedContainers = false
  /// Whether the sidecar holds the key only while the guarded init containers run.
  var isInitOnly = false
  var keptData = KeptData.none
  /// Whether the Pod gets the sysctl without which a program in a ``PIDNamespace`` has no ports below 1024.
  var opensLowPorts = false
  /// The names of other hooks' sidecars before this hook's. It holds its lock or permit only
  /// while they hold theirs, so two Pods cannot each hold what the other waits for.
  var prerequisites: [String] = []
  /// The sidecar's `/etc/resolv.conf`; `nil` uses the Pod's.
  var resolverConfiguration: String?
  var resources = SidecarResources()
  var security = SidecarSecurity()
  /// Why such a Pod cannot wait beside one of another revision, as the end of a sentence about it.
  package internal(set) var rolloutObstacle: String?
  /// Whether the Pod waits beside one of another revision, and requests its key once it is prepared.
  package internal(set) var isSuccessor = false
  /// Whether the Pod asks for `standby: ready`, and is planned without it. See ``PodPlanner/Role/standbyOnTrial``.
  var isOnTrial = false
  /// See ``ContainerRoles/helpers(among:in:)``.
  var helperContainers: [String] = []
  /// The containers whose applications must have outlasted their start before the sidecar is ready.
  var awaitedContainers: [String] = []
  /// Whether the sidecar of a standby is ready only once it has reached the store.
  var awaitsStore = false
  /// What has made the Pod a ``Placeholder``; nil if it is none. The rest of the plan is for the result.
  var placeholder: Placeholder?
  /// The warnings about the time for which nothing serves after a handover.
  package internal(set) var downtimeWarnings: [String] = []
  /// The warning that the namespace has no room for the sidecar, if it has none.
  package var resourceShortage: String? { resources.warnings.first }
  /// The containers that get an *image pre-pull container*: an init container with their image and their variables.
  var prepared: [ContainerPlan] = []
  /// How many of the other init containers come before the sidecar.
  var earlierInitCount = 0
  /// Admission warnings for the user.
  package internal(set) var warnings: [String] = []

  enum StartupGate {
    case never
    /// Only if the Pod is admitted without its lock or permit.
    case whenWaiting
    case always
  }

  var needsPIDNamespace: Bool { containers.contains(where: \.needsPIDNamespace) }
  var prerequisiteDirectories: [String] { prerequisites.map { HookIdentity.grantRoot + $0 } }

  func hasStartupGate(hasClaim: Bool) -> Bool {
    startupGate == .always || (startupGate == .whenWaiting && !hasClaim)
  }
}

/// How one container is guarded.
struct ContainerPlan {
  let container: PodManifest.Container
  var command: ContainerCommand
  /// `nil` unless the container runs under this hook's supervisor.
  var probes: ContainerProbes?
  /// Whether this is another hook's sidecar that has this hook's as a prerequisite.
  var isDependentSidecar = false
  /// Whether the kubelet starts it again after a failure.
  var restarts = true
  /// Whether its program must be PID 1, so that its supervisor gives it a ``PIDNamespace``.
  var needsPIDNamespace = false
  /// Its place among several guarded containers of a Pod that is ``PodPlan/isInitOnly``.
  var initPosition: InitSequence.Position?

  var isSupervised: Bool { probes != nil }
}
