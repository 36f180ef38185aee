/// How one Pod is guarded. It is decided before the store is asked for a lock or permit.
struct PodPlan {
  /// `none` if the sidecar is an ordinary container.
  var fence: Fence
  /// Whether `restart-all` stands in for the supervisor, which this Pod cannot use.
  var isFallback = false
  /// All containers except this hook's sidecar.
  var containers: [ContainerPlan]
  var standby: PodAnnotations.Standby
  /// Whether the Pod has to wait at the sidecar's startup probe instead of in its supervisors.
  var startupGate = StartupGate.always
  /// The names of the supervising sidecars before this hook's. It holds its lock or permit only
  /// while they hold theirs, so two Pods cannot each hold what the other waits for.
  var prerequisites: [String] = []
  /// The sidecar's `/etc/resolv.conf`; `nil` uses the Pod's.
  var resolverConfiguration: String?
  /// Admission warnings for the user.
  var warnings: [String] = []

  enum StartupGate {
    case never
    /// Only if the Pod is admitted without its lock or permit.
    case whenWaiting
    case always
  }

  /// Whether the sidecar's preStop hook has to tell the supervisors that the Pod is terminating.
  var announcesTermination: Bool {
    containers.contains { $0.probes?.hasUnwrappedPreStop == true }
  }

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

  var isSupervised: Bool { probes != nil }
}
