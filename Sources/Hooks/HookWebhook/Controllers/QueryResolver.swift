import Coordination
import Core
import HookStatus
import JSON
import Kubernetes
import Logging
import PodContract
import PodInjection

/// Answers the queries of a ``KeyView`` from the store and the API server.
struct QueryResolver: Sendable {
  /// A list must not hold up the key's other rules for long.
  private static let listTimeout = Duration.seconds(10)

  let client: KubernetesClient
  let store: HookStore
  let identity: HookIdentity
  let rules: @Sendable () -> PodAnnotations.Rules
  /// Marks this installation's Pods, if other clusters can share the store.
  let issuer: String?
  /// Whether a sidecar with these CAs accepts the webhook's certificate.
  let isTrusted: @Sendable (_ trustBundle: String) -> Bool
  let time: any TimeSource
  let logger: Logger
  let controllerReads = ControllerReadBudget()

  /// Adds the answer to the view, or that the request has failed.
  func answer(_ query: KeyView.Query, in view: inout KeyView) async {
    switch query {
    case .record(let allowsCached):
      // `StoreMonitor` reports an outage.
      view.answers.readAt = view.answers.readAt ?? time.now
      let record = try? await store.read(view.key, allowsCached: allowsCached, time: time)
      // After a failure, no other rule waits for the store again.
      view.answers.records.updateValue(record, forKey: allowsCached && record != nil)
    case .isGone(let pod):
      let isGone = await attempt("a Pod", &view) { try await client.pod(pod) == nil }
      view.answers.isGone.updateValue(isGone, forKey: pod)
    case .hasObsoleteCA(let pod):
      let isObsolete = await attempt("a Pod", &view) {
        try await client.pod(pod)?
          .variable(StoreRoute.trustBundleVariable, ofContainer: identity.containerName)
          .map(isTrusted) == false
      }
      view.answers.hasObsoleteCA.updateValue(isObsolete, forKey: pod)
    case .unguardedPods(let controller):
      let pods = await attempt("unguarded Pods", &view) {
        try await time.withDeadline(time.now + Self.listTimeout) {
          try await unguardedPods(of: controller)
        }
      }
      view.answers.unguardedPods.updateValue(pods, forKey: controller)
    case .controller(let controller):
      let state = await attempt("a controller", &view) {
        try await read(controller) { $0.map(self.state) ?? .unknown }
      }
      view.answers.controllers.updateValue(state ?? nil, forKey: controller)
    case .rollout(let deployment):
      let rollout = await attempt("a rollout", &view) {
        try await time.withDeadline(time.now + Self.listTimeout) {
          try await WorkloadClient(client).rollout(of: deployment, key: identity.guardedKey)
        }
      }
      view.answers.rollouts.updateValue(rollout ?? nil, forKey: deployment)
    case .warning(let object, let filter, let since):
      let message = await attempt("Events", &view) {
        try await client.lastWarning(about: object, filter: filter, since: since)
      }
      view.answers.warnings.updateValue(message ?? nil, forKey: object)
    case .replicas(let workload):
      let count = await attempt("a controller", &view) { [key = view.key.key] in
        try await read(workload) {
          identity.guardedKey(in: $0?.podAnnotations) == key ? $0?.replicas ?? 0 : 0
        }
      }
      view.answers.replicas.updateValue(count ?? nil, forKey: workload)
    case .wasRefused:
      let deadline = time.now + HookStore.timeout
      let notice = Notice(.refused, key: view.key)
      view.answers.wasRefused = .some(
        try? await store.notices.wasPosted(notice, deadline: deadline))
    }
  }

  /// Returns what the missing Pods of a controller ask for.
  func state(of controller: PodController) -> KeyView.ControllerState {
    guard controller.lacksPods, let node = controller.podAnnotations,
      (try? node.field(identity.guardAnnotation))?.string == "true"
    else { return .complete }
    let namespace = controller.reference.namespace
    guard let valid = try? PodAnnotations(reading: node, in: namespace, of: identity, by: rules())
    else {
      let key = (try? node.field(identity.keyAnnotation))?.string
      return .lacksPods(NamespacedKey(untrusted: key, in: namespace), policy: nil)
    }
    return .lacksPods(valid.key, policy: valid.policy)
  }

  /// Returns nil if the controller is large, and its namespace has used up its budget.
  private func read<Answer>(
    _ reference: WorkloadReference, _ answer: (PodController?) -> Answer
  ) async throws -> Answer? {
    guard controllerReads.allowRead(of: reference, now: time.now) else { return nil }
    let controller = try await WorkloadClient(client).get(reference)
    controllerReads.record(byteCount: controller?.byteCount ?? 0, of: reference, now: time.now)
    return answer(controller)
  }

  private func unguardedPods(of controller: WorkloadReference) async throws
    -> KeyView.UnguardedPods
  {
    let (count, first) = try await WorkloadClient(client)
      .pods(ofWorkload: controller, lacking: identity.managedLabel)
    var pods = KeyView.UnguardedPods(count: count, names: first.map(\.name))
    for reference in first where !pods.isServing {
      guard let pod = try? await client.pod(reference), !pod.isBeingDeleted else { continue }
      pods.isServing = pod.containers.contains { !$0.isInit && $0.state == .running }
    }
    return pods
  }

  private func attempt<Answer>(
    _ subject: String, _ view: inout KeyView, _ read: () async throws -> Answer
  ) async -> Answer? {
    if view.answers.isAPIServerDown { return nil }
    do {
      return try await read()
    } catch {
      if Task.isCancelled { return nil }
      view.answers.isAPIServerDown = (error as? KubernetesError)?.kind == .unreachable
      logger.warning(
        "\(subject) could not be read", metadata: ["key": "\(view.key)", "reason": "\(error)"])
      return nil
    }
  }
}
