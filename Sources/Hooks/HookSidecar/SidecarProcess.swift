package import Coordination
package import Core
import Glibc
import GrantFile
package import Logging
package import NIOCore
package import ServiceKit
import ServiceLifecycle

/// Assembles and runs the `sidecar` command: the store connections, the probe server and the
/// ``PodSidecar``, which holds the Pod's lock or permit.
package struct SidecarProcess: Sendable {
  private let runner: ServiceRunner

  /// Binds the probe address.
  ///
  /// - Parameters:
  ///   - configuration: The shared directories and the grace period.
  ///   - probeAddress: Where the probes, `/lock` and `/metrics` are served.
  ///   - store: The store that must run while the sidecar does. If it stops, the process exits.
  ///   - registry: The metrics that `/metrics` serves.
  ///   - eventLoopGroup: Runs the probe server.
  ///   - time: The clock of the sidecar that `makeSidecar` creates.
  ///   - logger: Receives the failures of the services and of the grant file.
  ///   - makeSidecar: Creates the sidecar with the real side effects.
  /// - Throws: `FatalError` if the probe address cannot be bound.
  package init(
    configuration: SidecarConfiguration, probeAddress: ListenAddress,
    store: any RunnableStore, registry: PrometheusRegistry,
    eventLoopGroup: any EventLoopGroup, time: any TimeSource = SystemTime(), logger: Logger,
    makeSidecar: (SidecarEffects) -> any PodSidecar
  ) throws(FatalError) {
    let directory = SupervisorDirectory(path: configuration.sharedDirectory)
    directory.cancelTermination()
    let supervisors = SupervisorFiles(
      directory: directory,
      prerequisites: configuration.prerequisiteDirectories.map(SupervisorDirectory.init(path:)),
      time: time, logger: logger)
    let sidecar = makeSidecar(
      SidecarEffects(
        supervisors: supervisors, didStart: ResidentCode.release,
        setTerminationMessage: { Self.writeTerminationMessage($0) }))
    let routes = sidecar.routes(registry: registry)
    let probes = try MonitorServer(
      name: "probes", address: probeAddress, option: "probe-address",
      eventLoopGroup: eventLoopGroup, logger: logger, respond: routes.respond)
    // Services stop in reverse order, so the store and probes still work during the release.
    runner = ServiceRunner(
      [
        .init(CriticalService(service: store, name: "store", logger: logger), name: "store"),
        .init(CriticalService(service: probes, name: "probes", logger: logger), name: "probes"),
        .init(sidecar, name: "sidecar", whenFinished: .stop),
      ], grace: configuration.shutdownLimit, logger: logger)
  }

  /// Runs until SIGTERM, the exit of the applications and the release, in that order.
  package func run() async throws { try await runner.run() }

  /// Replaces the container's termination message. Does nothing outside Kubernetes.
  ///
  /// See https://kubernetes.io/docs/tasks/debug/debug-application/determine-reason-pod-failure/.
  private static func writeTerminationMessage(_ text: String) {
    let file = open("/dev/termination-log", O_WRONLY | O_TRUNC | O_CLOEXEC | O_NOFOLLOW)
    guard file >= 0 else { return }
    defer { close(file) }
    // The text is short enough for a single write.
    _ = Glibc.write(file, text, text.utf8.count)
  }
}
