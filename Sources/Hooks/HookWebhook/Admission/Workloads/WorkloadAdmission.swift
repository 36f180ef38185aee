import Core
import HookStatus
import JSON
import Kubernetes
import PodContract
import PodInjection

/// Reviews a Deployment or other workload that has the hook's annotations, so that its owner
/// learns of problems from `kubectl apply` instead of from a rollout that hangs.
///
/// It queues Jobs. It refuses a workload only if the queue is full, or if adding the guard would start
/// unguarded Pods or stop the application for good. It replaces a Deployment's strategy where
/// ``RolloutRule`` cannot end the old Pods. Every rollout begins with an update of the Deployment, so this
/// also covers one that was scaled through its `scale` subresource in the meantime.
struct WorkloadAdmission: Sendable {
  /// How an update relates to the workload's present Pods.
  private enum Transition {
    /// The new Pods are guarded, and some present ones are not.
    case adoption
    /// It removes the guard, or changes the key.
    case departure
  }

  let pods: PodAdmission

  private var identity: HookIdentity { pods.identity }

  /// - Parameter deadline: The deadline for image look-ups, on the monotonic clock.
  func review(
    _ request: AdmissionRequest, kind: WorkloadKind, deadline: Duration
  ) async -> AdmissionResponse {
    guard let workload = request.object, let spec = try? workload.field("spec"),
      let template = try? kind.template(in: spec)
    else { return .allowed }
    let old = request.oldObject
    if kind == .job, let old,
      let response = try? QueueAdmission.reviewUpdate(of: old, to: workload, identity)
    {
      return response
    }
    let check = AnnotationCheck(
      identity: identity, kind: kind, canDefer: pods.hasUnguardedPods != nil)
    // Invalid annotations are the preview's refusal.
    let annotations = annotations(of: workload, check, in: request.namespace)
    let transition = await transition(request, check, deadline: deadline)
    let preview = await preview(template, of: request, deadline: deadline)
    if let old, transition == .adoption, let capacity = annotations?.length,
      let message = check.refusal(of: workload, replacing: old, capacity: capacity)
    {
      return .denied(message)
    }
    if let old, transition != nil, let refusal = preview.refusal,
      Self.replacesPods(of: old, with: workload, kind)
    {
      return .denied("this would stop the application, because \(refusal)")
    }
    var response = AdmissionResponse.allowed
    if kind == .job, old == nil {
      response =
        queue(workload, check, in: request.namespace)
        ?? .init(patch: try? CopiedMarks(of: identity).removal(fromJob: workload)?.bytes)
    } else if let rollout = try? reviewRollout(
      request, kind, annotations, transition, obstacle: preview.rolloutObstacle)
    {
      response = rollout
    }
    response.warnings.insert(
      contentsOf: check.warnings(for: workload, replacing: old) + preview.warnings, at: 0)
    return response
  }

  /// Returns nil if the workload is not guarded, or its annotations are invalid.
  private func annotations(
    of workload: JSONNode, _ check: AnnotationCheck, in namespace: String,
    defaultPolicy: PodAnnotations.Policy = .deny
  ) -> PodAnnotations? {
    guard check.guardedKey(of: workload) != nil, let node = check.templateAnnotations(of: workload)
    else { return nil }
    return try? PodAnnotations(
      reading: node, in: namespace, of: identity, by: pods.claims.hook.annotationRules,
      defaultPolicy: defaultPolicy)
  }

  /// False for an update that only pauses a rollout, and for a workload without replicas.
  private static func replacesPods(of old: JSONNode, with new: JSONNode, _ kind: WorkloadKind)
    -> Bool
  {
    let specs = [old, new].compactMap { try? $0.field("spec") }
    let templates = Set(specs.map { try? kind.template(in: $0)?.rawBytes })
    return !specs.contains { (try? $0.field("replicas"))?.integer == 0 }
      && (templates.count > 1 || (try? new.field("spec", "paused"))?.bool != true)
  }

  private func transition(
    _ request: AdmissionRequest, _ check: AnnotationCheck, deadline: Duration
  ) async -> Transition? {
    guard let old = request.oldObject else { return nil }
    let key = request.object.flatMap(check.guardedKey)
    guard let oldKey = check.guardedKey(of: old) else { return key == nil ? nil : .adoption }
    guard key == oldKey else { return .departure }
    guard check.kind == .deployment, !DeploymentStrategy.hasRolledOut(old) else { return nil }
    // The guard may have been added while the Deployment was paused, or the webhook was down.
    let deployment = WorkloadReference(
      kind: "Deployment", namespace: request.namespace, name: request.name)
    let hasUnguardedPods = try? await pods.hasUnguardedPods?(
      deployment, (pods.time.now + deadline) / 2)
    return hasUnguardedPods == true ? .adoption : nil
  }

  private func preview(
    _ template: JSONNode, of request: AdmissionRequest, deadline: Duration
  ) async -> PodAdmission.Preview {
    let replicas = (try? request.object?.field("spec", "replicas"))?.integer ?? 1
    let isUpdate = request.operation == "UPDATE"
    var pods = pods
    pods.resourcePolicies = { namespace in
      // A quota's usage includes the workload's own Pods, which the new ones replace.
      self.pods.resourcePolicies(namespace).map {
        (isUpdate ? $0.ignoringUsage() : $0).divided(among: replicas)
      }
    }
    return await pods.preview(template, namespace: request.namespace, deadline: deadline)
  }

  /// Returns nil if the Job does not join the queue.
  private func queue(
    _ job: JSONNode, _ check: AnnotationCheck, in namespace: String
  ) -> AdmissionResponse? {
    guard annotations(of: job, check, in: namespace, defaultPolicy: .wait)?.policy == .wait else {
      return nil
    }
    guard let queue = pods.queue(in: namespace) else {
      // Without its label, a restored Job would stay suspended once the queue works.
      let isWaiting = try? QueueEntry.queues(ofJob: job).contains(identity.queueLabel)
      return isWaiting == true ? .allowed : nil
    }
    do {
      return try queue.suspend(job).map { AdmissionResponse(patch: $0.bytes) }
    } catch {
      return (error as? PodRefusal).map { .denied($0.message) }
    }
  }

  /// Warns about a rollout that cannot finish, and replaces or restores a Deployment's strategy.
  ///
  /// - Parameter obstacle: Why a new Pod cannot wait beside an old one.
  private func reviewRollout(
    _ request: AdmissionRequest, _ kind: WorkloadKind, _ annotations: PodAnnotations?,
    _ transition: Transition?, obstacle: String?
  ) throws(JSONError) -> AdmissionResponse {
    let strategy = kind == .deployment ? try DeploymentStrategy(request, identity) : nil
    let capacity = annotations?.length ?? 1
    var problem: RolloutCheck.Problem?
    if annotations?.standby == .unready, let spec = try request.object?.field("spec") {
      problem = try RolloutCheck(capacity: capacity).problem(
        of: kind, spec: spec, strategy: strategy?.wanted)
    }
    var warnings = problem.flatMap { warning($0, capacity: capacity, obstacle) }.map { [$0] } ?? []
    guard let strategy else { return AdmissionResponse(warnings: warnings) }

    let stopsFirst = capacity == 1 ? DeploymentStrategy.recreate : DeploymentStrategy.stopFirst
    var change: (strategy: JSONValue, reason: String)?
    if transition == .departure {
      // No other strategy waits for terminating Pods.
      change = (DeploymentStrategy.recreate, "for one rollout, so that the holders stop first")
    } else if transition == .adoption, problem == .blockedStrategy {
      change = (stopsFirst, "for one rollout, because the hook may not end unguarded Pods")
    } else if let obstacle, problem == .blockedStrategy || problem == .singleReplica {
      change = (stopsFirst, "because a Pod that \(obstacle) cannot wait beside the old one")
    } else if let unfinished = strategy.unfinished {
      change = (unfinished, "until its rollout has finished")
    }
    if strategy.wanted == change?.strategy || strategy.wanted["type"] != "RollingUpdate" {
      change = nil
    }
    let patch = strategy.patch(setting: change?.strategy)
    if let change, !patch.isEmpty {
      let values =
        change.strategy == DeploymentStrategy.recreate
        ? "type: Recreate" : "maxSurge: 0, maxUnavailable: 1"
      warnings.append(
        "changed spec.strategy to \(values) \(change.reason); a later update restores it")
    } else if change == nil, strategy.isSaved {
      warnings.append(
        "restored the spec.strategy that this webhook had changed; if you want the changed one, set it again"
      )
    }
    return AdmissionResponse(patch: patch.isEmpty ? nil : patch.bytes, warnings: warnings)
  }

  /// Returns nil for a problem that the hook solves, or that an unguarded Deployment has too.
  private func warning(_ problem: RolloutCheck.Problem, capacity: Int, _ obstacle: String?)
    -> String?
  {
    let resource = pods.claims.hook.annotationRules.length == nil ? "the lock" : "a permit"
    let standby = "annotate the Pod template with \(identity.standbyAnnotation): ready"
    return switch problem {
    case .surgingSingleReplica where obstacle != nil:
      "with this maxUnavailable the Deployment counts as available without any Pod, so Helm 3's "
        + "--wait and --atomic accept a broken release; set spec.strategy to type: Recreate"
    case .blockedStrategy, .singleReplica, .surgingSingleReplica: nil
    case .tooManyReplicas(let replicas):
      "rollouts will never finish, because only \(capacity) of \(replicas) replicas can hold "
        + "\(resource) and be Ready; set replicas: \(capacity), or \(standby)"
    case .onePodPerNode:
      "rollouts will never finish if this DaemonSet has more than \(capacity) "
        + "\(capacity == 1 ? "Pod" : "Pods"), because a Pod without \(resource) is not Ready; "
        + standby
    case .surgingDaemonSet:
      "rollouts will never finish if this DaemonSet has \(capacity) or more Pods, because with "
        + "maxSurge an old Pod keeps \(resource) until its replacement is Ready; \(standby)"
    }
  }
}
