import Coordination
import Core
@testable import HookAdmission
@testable import HookController
@testable import HookWebhook
import Kubernetes
import PodContract
import PodInjection
import ServiceKit
import ServiceLifecycle
@testable import StoreAPI

/// One run of the webhook: the parts that `WebhookProcess` assembles, without its HTTP servers.
struct WebhookReplica: Sendable {
  /// Does what `ServiceRunner` does between SIGTERM and the shutdown. It must be the last service.
  private struct LameDuck: Service {
    let witness: Witness
    let isStopping: Observed<Bool>

    func run() async throws {
      guard (try? await gracefulShutdown()) != nil else { return }
      isStopping.update { $0 = true }
      await witness.retire()
    }
  }

  /// The kubelet's readiness probe uses the connection to Redis, so that an idle replica notices an outage too.
  private struct ReadinessProbe: Service {
    let store: any KeyStore
    let time: any TimeSource

    func run() async throws {
      try? await cancelWhenGracefulShutdown {
        while true {
          try await time.sleep(for: .seconds(2))
          let key = NamespacedKey(namespace: "readiness", key: "probe")
          _ = try? await store.read(key, .summary, deadline: time.now + .seconds(1))
        }
      }
    }
  }

  private let isStopping = Observed(false)
  let admission: PodAdmission
  /// Nil unless the store is Leases.
  let storeAPI: StoreAPIHandler?

  /// Whether its Service sends it requests.
  var isReady: Bool {
    !isStopping.current && admission.storeRoutes.map { (try? $0.route()) != nil } ?? true
  }

  /// Starts the stores, the controller and, with Leases, the startup checks.
  ///
  /// - Parameter volume: A directory that outlasts the process.
  init(
    running process: SimulatedProcess, on node: String, _ scenario: Scenario, stores: Stores,
    api: APIServer,
    volume: String
  ) {
    let identity = scenario.identity
    let logger = process.logger
    let hook = Self.makeHook(process, scenario, stores)
    let store = hook.store.backend
    let share = FairShare("store requests", slots: 64, waitingPerKey: 4096, time: process)
    let claims = ClaimProvider(hook: hook, claimTTL: scenario.claimTTL, share: share, time: process)
    let client = api.makeClient(for: process)
    let nodes = Informer.nodes(client, time: process, logger: logger)
    guard
      let control = ClusterServices(
        makeClient: { _, _ in api.makeClient(for: process) }, clientID: "cluster", server: "api",
        nodes: nodes, identity: identity, claims: claims, storePorts: [], drivers: [],
        replica: process.name, isTrusted: { _ in true }, metrics: ControllerMetrics(),
        time: process,
        logger: logger)
    else { preconditionFailure("the simulator always has an API server") }
    var template = SidecarTemplate(image: "sidecar", probePort: identity.probePort)
    template.usesNativeSidecar = scenario.usesNativeSidecar
    if store.directAccess == nil { template.issuer = control.issuer }
    var admission = PodAdmission(
      identity: identity, template: template, claims: claims,
      claimCollector: control.claimCollector,
      didDecide: { control.controller.record($0, for: $1, of: $2) },
      queuedCount: { control.cache.waitingCount(in: $0) },
      isRequeued: control.cache.isRequeued,
      time: process)
    var services: [any Service] = hook.backends + [nodes, control.cache, control.controller]
    if let leases = store.directAccess {
      let settings = Webhooks.tokenSettings(scenario)
      let tokens = SidecarTokens(
        settings, client: client, leases: leases, cachedSidecar: { control.cache.sidecar(of: $0) },
        time: process, logger: logger)
      let witness =
        scenario.kind.hook == .lock
        ? Self.makeWitness(process, on: node, store: hook.locks, nodes: nodes, volume: volume) : nil
      if let witness { services.append(witness) }
      storeAPI = StoreAPIHandler(
        endpoint: hook.endpoint(witness), notices: hook.notices, tokens: tokens, share: share,
        time: process)
      let monitor = StoreRouteMonitor(
        serverName: settings.serverName,
        check: { try await hook.locks.check(deadline: process.now + .seconds(5)) },
        probeTokens: { await tokens.probe() }, findAddress: { .tcp(host: "webhook", port: 9444) },
        trustBundle: { "CA" }, time: process, logger: logger)
      admission.storeRoutes = monitor
      services.append(monitor)
      if let witness { services.append(LameDuck(witness: witness, isStopping: isStopping)) }
    } else {
      storeAPI = nil
      if hook.store.resource == .permit {
        services.append(ReadinessProbe(store: hook.store, time: process))
      }
    }
    self.admission = admission
    process.run(services)
  }

  private static func makeWitness(
    _ process: SimulatedProcess, on node: String, store: any LockStore,
    nodes: Informer<KubernetesNode>,
    volume: String
  ) -> Witness? {
    let settings = Witness.Settings(
      replica: process.name, node: node, bootID: process.machine.bootID, host: process.name,
      port: 9444,
      directory: volume, maximumToleranceSeconds: LockTerms.toleranceRange.upperBound)
    do {
      return try Witness.make(settings, for: store, nodes: nodes, logger: process.logger)
    } catch {
      preconditionFailure("\(error)")
    }
  }

  private static func makeHook(_ process: SimulatedProcess, _ scenario: Scenario, _ stores: Stores)
    -> Hook
  {
    let locks = stores.makeLockStore(for: process)
    if scenario.kind.hook == .lock {
      return Hook(
        locks: locks, maximumTolerance: Int(scenario.tolerance.components.seconds), time: process)
    }
    return Hook(
      permits: stores.makePermitStore(for: process), locks: locks, name: "webhook",
      heartbeatInterval: scenario.lifetime / 4, time: process, logger: process.logger)
  }
}
