package import LocalServers

/// A Pod lifecycle event, as the kubelet observes it.
package enum PodEvent: Sendable, Hashable {
  /// Admission allowed it.
  case admitted
  /// A hook's sidecar was started.
  case sidecarStarted
  /// Every init container has finished or, if it is a native sidecar, has started. Applications may
  /// still be waiting in their supervisors.
  case initialized
  /// The command of a container other than a hook's sidecar has started, and none was running.
  case appRunning
  /// The last container whose command had started has exited.
  case appStopped
  /// A container other than a hook's sidecar has exited.
  case containerExited(ContainerExit)
  /// The kubelet is sending SIGTERM to a hook's sidecar.
  case sidecarTerminating
  case sidecarExited(LocalProcess.ExitStatus)
  /// The node died: everything on it was killed at once.
  case nodeDied
  /// All containers have stopped permanently.
  case stopped
}

/// An event and when it was seen.
package struct TimedPodEvent: Sendable, Hashable {
  package let event: PodEvent
  package let at: ContinuousClock.Instant
}

/// How one run of a container ended.
package struct ContainerExit: Sendable, Hashable {
  package let container: String
  package let status: LocalProcess.ExitStatus
  /// The content of its termination log.
  package let message: String

  /// Whether a supervisor stopped the container because its lock or permit was lost.
  package var isFenced: Bool { status == .exited(42) && message.hasPrefix("fenced: ") }
}

/// A Pod's `status.phase`.
package enum PodPhase: Sendable, Hashable {
  case pending, running, succeeded, failed
}
