import CLinux
import Coordination
import Core
import Glibc
import GrantFile
import Logging
import NIOPosix
import PodContract
import ServiceKit
import ServiceLifecycle
import StoreAccess

/// Assembles and runs the `sidecar` command: the store connections, the probe server and the
/// ``PodSidecar``, which holds the Pod's lock or permit.
struct SidecarProcess {
  let configuration: SidecarConfiguration
  let stores: StoreFactory
  let eventLoopGroup = SidecarThread.eventLoopGroup
  let time: any TimeSource = EventLoopTime()
  private let probeAddress: ListenAddress
  private let telemetry: Telemetry

  var logger: Logger { telemetry.logger }

  /// Protects the process's credentials, and bootstraps its logs and metrics.
  init(_ options: SidecarOptions, identity: HookIdentity) {
    // The application can have the same user and PID namespace, and could read /proc/PID/root.
    _ = linux_disable_dumping()
    configuration = options.configuration(now: SystemTime().unixSeconds)
    probeAddress = options.probeAddress(for: identity)
    telemetry = Telemetry(
      bootstrap: options.logging.level, component: identity.sidecarName, label: "sidecar",
      metrics: .sidecar)
    stores = StoreFactory(
      clientName: identity.sidecarName, eventLoopGroup: eventLoopGroup, logger: telemetry.logger)
  }

  /// Runs until SIGTERM, the exit of the applications and the release, in that order.
  ///
  /// - Parameters:
  ///   - store: The store that must run while the sidecar does. If it stops, the process exits.
  ///   - notices: Reads the webhook's notices from that store.
  ///   - makeSidecar: Creates the sidecar with the real side effects.
  /// - Throws: `FatalError` if the probe address or the shared directory cannot be used, or `ExitWithCode` if
  ///   the Pod is outdated.
  func run(
    store: any RunnableStore, notices: (any NoticeReader)?,
    makeSidecar: (SidecarEffects) -> PodSidecar
  ) async throws {
    let directory = SupervisorDirectory(path: configuration.sharedDirectory)
    directory.cancelTermination()
    do {
      try directory.discardEarlierBoot()
      try directory.recordSidecarMount()
    } catch {
      throw FatalError(error.description)
    }
    let supervisors = SupervisorFiles(
      directory: directory,
      prerequisites: configuration.prerequisiteDirectories.map(SupervisorDirectory.init(path:)),
      helpers: configuration.helperContainers, time: SystemTime(), logger: logger)
    let effects = SidecarEffects(
      supervisors: supervisors, notices: notices,
      readPodInfo: { file in
        (try? SmallFile.read(file.path, limit: 1024)).map { String(decoding: $0, as: UTF8.self) }
      }, didStart: ResidentCode.release,
      setTerminationMessage: { Self.writeTerminationMessage($0) })
    let sidecar = makeSidecar(effects)
    let restartWatch = RestartWatch(effects: effects, time: time)
    let probes = ProbeServer(
      socket: try ListenSocket(probeAddress, option: "probe-address"),
      routes: sidecar.routes(registry: telemetry.registry), logger: logger,
      restartWatch: restartWatch)
    // Services stop in reverse order, so the store and probes still work during the release.
    let runner = ServiceRunner(
      [
        .init(CriticalService(service: store, name: "store", logger: logger), name: "store"),
        .init(CriticalService(service: probes, name: "probes", logger: logger), name: "probes"),
        .init(CriticalService(service: restartWatch, name: "watch", logger: logger), name: "watch"),
        .init(sidecar, name: "sidecar", whenFinished: .stop),
      ], grace: configuration.shutdownLimit, logger: logger)
    // A timer or a response then wakes only one thread.
    try await withTaskExecutorPreference(SidecarThread.executor) { try await runner.run() }
  }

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
