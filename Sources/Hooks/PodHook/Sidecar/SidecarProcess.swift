package import Coordination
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
  ///   - stores: The stores that must run while the sidecar does.
  ///   - makeSidecar: Creates the sidecar with the real side effects.
  package init(
    configuration: SidecarConfiguration, probeAddress: ListenAddress,
    stores: [any CoordinationStore], registry: PrometheusRegistry,
    eventLoopGroup: any EventLoopGroup, time: any MonotonicTime = SystemTime(), logger: Logger,
    makeSidecar: (SidecarEffects) -> any PodSidecar
  ) throws(FatalError) {
    var effects = SidecarEffects()
    effects.didStart = ResidentCode.release
    effects.exit = { _exit($0) }
    effects.setTerminationMessage = { Self.writeTerminationMessage($0) }
    if configuration.isSupervised {
      let directory = SupervisorDirectory(path: configuration.sharedDirectory)
      directory.cancelTermination()
      effects.supervisors = SupervisorFiles(
        directory: directory,
        prerequisites: configuration.prerequisiteDirectories.map(SupervisorDirectory.init(path:)),
        time: time, logger: logger)
    } else if configuration.usesNativeSidecar {
      effects.marker = SharedMemoryMarker(
        directory: configuration.sharedDirectory,
        name: "hippocampus-\(configuration.podUID)-\(configuration.token.publicID)", time: time)
    }
    let sidecar = makeSidecar(effects)
    let routes = sidecar.routes(registry: registry) { WallClock.now }
    let probes = try MonitorServer(
      name: "probes", address: probeAddress, option: "probe-address",
      eventLoopGroup: eventLoopGroup, logger: logger, respond: routes.respond)
    // Services stop in reverse order, so the stores and probes still work during the release.
    runner = ServiceRunner(
      stores.map {
        .init(
          CriticalService(service: StoreService(store: $0), name: "store", sidecar: sidecar),
          name: "store")
      } + [
        .init(CriticalService(service: probes, name: "probes", sidecar: sidecar), name: "probes"),
        .init(sidecar, name: "sidecar", whenFinished: .stop),
      ], grace: configuration.shutdownLimit, logger: logger)
  }

  /// Runs until SIGTERM or until the process exits because the lock or permit was lost.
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

/// Aborts the sidecar if the wrapped service stops unexpectedly.
///
/// Otherwise its failure would start a graceful shutdown, which would release the lock while the
/// application is still running.
private struct CriticalService: Service {
  let service: any Service
  let name: String
  let sidecar: any PodSidecar

  private struct UnexpectedStop: Error {}

  func run() async throws {
    do {
      try await service.run()
      if !Task.isShuttingDownGracefully, !Task.isCancelled { throw UnexpectedStop() }
    } catch {
      if !Task.isShuttingDownGracefully, !Task.isCancelled { sidecar.abort(name, error) }
      throw error
    }
  }
}
