import Coordination
import Core
import FoundationEssentials
@testable import HookSidecar
import NIOSSL
import PodContract
import ServiceLifecycle
@testable import StoreAPI

/// Starts the sidecars of one Pod, from the arguments that the webhook wrote. This takes the place
/// of `LockSidecarOptions`, `PermitSidecarOptions` and `SidecarProcess`.
struct SidecarProgram {
  /// The client's settings need one, but the simulated network has no TLS. Creating it draws random
  /// numbers, so it must exist before the first simulation.
  static let tls: NIOSSLContext = {
    var configuration = TLSConfiguration.makeClientConfiguration()
    configuration.trustRoots = .certificates([])
    guard let context = try? NIOSSLContext(configuration: configuration) else {
      preconditionFailure("no TLS context")
    }
    return context
  }()

  let pod: Pod
  let settings: SidecarSettings
  let cluster: Cluster

  private var scenario: Scenario { cluster.scenario }
  private var usesLeases: Bool { scenario.kind.store == .leases }

  func run(in process: SimulatedProcess, volume: SharedVolume) {
    var holder = Holder(
      pod: pod.reportedName, podUID: pod.uid, node: process.machine.name, since: process.unixSeconds
    )
    holder.issuer = settings.issuer
    let configuration = SidecarConfiguration(
      key: settings.key, token: settings.token, gracePeriod: .seconds(settings.gracePeriodSeconds),
      sharedDirectory: settings.sharedDirectory, isWithdrawable: settings.isWithdrawable,
      hasUnguardedContainers: settings.hasUnguardedContainers, holder: holder)
    let client = usesLeases ? storeAPIClient(process) : nil
    var effects = SidecarEffects(
      supervisors: SharedVolume.Link(volume: volume, sidecar: process), notices: client,
      readPodInfo: { [pod] in $0 == .guarded ? "true" : pod.conditionLabel })
    switch settings.terms {
    case .lock(let terms):
      let store: any LockHolderStore =
        client.map { makeRemoteStore($0, terms, for: process) }
        ?? cluster.stores.makeLockStore(for: process)
      if let direct = store as? any LockStore { effects.notices = LockNoticeBoard(direct) }
      let observed = ObservedLockStore(base: store) { [pod, cluster] in
        if process.isAlive { cluster.invariants.didDenyLock($0, to: pod) }
      }
      let timing = LockTiming(
        expiration: .seconds(terms.expirationSeconds), fenceMargin: scenario.fenceMargin,
        compensatesForDrift: usesLeases)
      let sidecar = PodSidecar(
        configuration: configuration, timing: timing, store: observed, time: process,
        effects: effects,
        logger: process.logger)
      process.run([store, sidecar])
    case .permit(let terms):
      let permits: any PermitHolderStore =
        client.map {
          RemoteSemaphoreStore(
            client: $0, apiServer: cluster.api.makeClient(for: process),
            staleAfter: .seconds(terms.staleThresholdSeconds))
        } ?? cluster.stores.makePermitStore(for: process)
      if let direct = permits as? any NoticeReader { effects.notices = direct }
      let semaphore = makeSemaphore(over: permits, for: process)
      let permitSettings = PermitSettings(
        length: terms.length, lockTTL: .seconds(terms.lockSeconds),
        heartbeatInterval: .seconds(terms.heartbeatIntervalSeconds))
      let sidecar = PodSidecar(
        configuration: configuration, settings: permitSettings, semaphore: semaphore, time: process,
        effects: effects, logger: process.logger)
      process.run([semaphore, sidecar])
    }
  }

  private func makeRemoteStore(
    _ client: StoreAPIClient, _ terms: LockTerms, for process: SimulatedProcess
  ) -> RemoteLockStore {
    let witness =
      terms.toleranceSeconds == 0
      ? nil
      : WitnessClient(
        client: client, toleranceSeconds: terms.toleranceSeconds, bootID: process.machine.bootID,
        uptime: { process.now },
        logger: process.logger)
    return RemoteLockStore(
      client: client, apiServer: cluster.api.makeClient(for: process), witness: witness)
  }

  private func makeSemaphore(over permits: any PermitHolderStore, for process: SimulatedProcess)
    -> Semaphore
  {
    let observed = ObservedPermitStore(base: permits, scheduler: cluster.world.scheduler) {
      [pod, cluster] in
      if process.isAlive { cluster.invariants.didObserve($0, of: pod) }
    }
    let locks = scenario.kind.store == .redis ? cluster.stores.makeLockStore(for: process) : nil
    return Semaphore(store: observed, locks: locks, name: "sidecar", time: process)
  }

  /// The client reads and writes real files.
  private func storeAPIClient(_ process: SimulatedProcess) -> StoreAPIClient {
    let serverName = Webhooks.tokenSettings(scenario).serverName
    let tokenFile = cluster.directory.appending(path: "\(pod.name).token")
    let token = cluster.api.token(ofPod: pod.name, in: settings.key.namespace, audience: serverName)
    guard (try? Data(token.utf8).write(to: tokenFile)) != nil else {
      preconditionFailure("\(tokenFile.path()) cannot be written")
    }
    let stateFile = cluster.directory.appending(path: "\(pod.name).\(pod.boots).credentials")
    return StoreAPIClient(
      .init(
        host: "webhook", port: 9444, serverName: serverName, tls: Self.tls,
        tokenFile: tokenFile.path(), stateFile: stateFile.path()), time: process
    ) { [cluster] in
      SimulatedHTTPTransport($0, from: process, to: cluster.webhooks, on: cluster.world.network)
    }
  }
}
