import AsyncHTTPClient
package import JSON
package import LocalServers
import NIOCore
import NIOSSL

/// A minimal simulation of the API server, controllers and kubelets. It calls the real webhook,
/// applies its patch, and runs the containers as processes, with the real sidecar and supervisor.
///
/// It has no images, so every container needs a `command` that exists on this machine. Of a Pod's
/// volumes it provides only `emptyDir` and the sidecar's token, and it does not run preStop hooks.
package final class LocalKubelet: Sendable {
  package struct Settings: Sendable {
    /// The programs in the hooks' images.
    package var executables: HookExecutables
    /// Replaces every probe's `periodSeconds`.
    package var probePeriod = Duration.milliseconds(25)
    /// The delay before a container's second restart, which is 10 s in Kubernetes. The first
    /// restart has no delay, and each later one doubles it.
    package var restartBackoff = Duration.milliseconds(100)
    /// The maximum backoff before a refused Pod is retried. Kubernetes controllers back off to
    /// minutes.
    package var creationBackoff = Duration.milliseconds(100)
    /// `timeoutSeconds` of the webhook configuration.
    package var webhookTimeoutSeconds = 10
    /// The time limit for connecting to a webhook or sidecar, and for a sidecar's `GET /lock`.
    package var requestTimeoutSeconds = 2
    /// Names a Pod and its node, given its `generateName`. By default, Pods get a random suffix.
    package var naming: (@Sendable (String) -> (pod: String, node: String))?
    /// Stores admitted Pods and issues their tokens, if the hooks use Leases.
    var registry: PodRegistry?

    package init(executables: HookExecutables) {
      self.executables = executables
    }
  }

  package let settings: Settings
  /// The webhooks in call order; never empty.
  package let admissions: [AdmissionClient]
  let client: HTTPClient
  let processes: LocalProcesses
  private let scope: TaskScope

  fileprivate init(
    settings: Settings, admissions: [AdmissionClient], client: HTTPClient,
    processes: LocalProcesses, scope: TaskScope
  ) {
    self.settings = settings
    self.admissions = admissions
    self.client = client
    self.processes = processes
    self.scope = scope
  }

  /// Creates a Pod and starts it. Returns after admission; await its events for further progress.
  ///
  /// - Throws: ``PodRefusal``, or ``LocalKubeletError`` if the webhook does not respond.
  package func create(_ manifest: Manifest) async throws -> RunningPod {
    try await create(manifest.makePod())
  }

  /// Creates the Pod `object`, such as one copied from a running Pod.
  package func create(_ object: JSONValue) async throws -> RunningPod {
    let (pod, warnings) = try await admit(object)
    return try start(admitted: pod, warnings: warnings)
  }

  /// Sends the Pod `object` through all webhooks in order, without starting it.
  ///
  /// - Returns: The Pod as it would be stored, and the admission warnings.
  /// - Throws: ``PodRefusal``, or ``LocalKubeletError`` if a webhook does not respond.
  package func admit(
    _ object: JSONValue, dryRun: Bool = false
  ) async throws -> (pod: JSONValue, warnings: [String]) {
    var pod = object
    var warnings: [String] = []
    for admission in admissions {
      switch try await admission.review(pod, dryRun: dryRun) {
      case .refused(let refusal): throw refusal
      case .allowed(let patched, let more):
        pod = patched
        warnings += more
      }
    }
    if let registry = settings.registry, !dryRun { pod = try await registry.register(pod) }
    return (pod, warnings)
  }

  /// Starts a Pod that was admitted earlier, as after a slow image pull.
  package func start(admitted pod: JSONValue, warnings: [String] = []) throws -> RunningPod {
    let pod = try RunningPod(admitted: pod, warnings: warnings, by: self)
    scope.run { await pod.worker.run() }
    return pod
  }

  /// Hands a Deployment (one replica, strategy Recreate), Job or Pod to its controller.
  package func apply(_ manifest: Manifest) -> Workload {
    let workload = Workload(manifest, kubelet: self)
    scope.run { await workload.control() }
    return workload
  }
}

/// Runs `body` with a simulated cluster, and kills its Pods afterwards.
///
/// - Parameters:
///   - webhooks: The `/mutate` URLs of each webhook's replicas; at least one.
///   - authorityPath: The PEM file of the CA that signed the webhooks' certificates.
///   - processes: Owns the Pods' processes.
package func withLocalKubelet<Result: Sendable>(
  _ settings: LocalKubelet.Settings, webhooks: [[String]], authorityPath: String,
  in processes: LocalProcesses, _ body: (LocalKubelet) async throws -> Result
) async throws -> Result {
  var tls = TLSConfiguration.makeClientConfiguration()
  tls.trustRoots = .file(authorityPath)
  var configuration = HTTPClient.Configuration(tlsConfiguration: tls)
  configuration.timeout.connect = .seconds(Int64(settings.requestTimeoutSeconds))
  configuration.connectionPool.idleTimeout = .seconds(30)
  return try await HTTPClient.withHTTPClient(configuration: configuration) { client in
    try await withTaskScope { scope in
      try await body(
        LocalKubelet(
          settings: settings,
          admissions: webhooks.map {
            AdmissionClient(
              addresses: $0, timeoutSeconds: settings.webhookTimeoutSeconds, client: client)
          },
          client: client, processes: processes, scope: scope))
    }
  }
}
