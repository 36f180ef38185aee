import Core
import HookFacts
import HookStatus
import JSON
import Kubernetes
import PodContract
import PodInjection

/// Reviews a Deployment or other workload that has the hook's annotations, so that its owner
/// learns of problems from `kubectl apply` instead of from a rollout that hangs.
///
/// It queues Jobs, and changes no other workload. It refuses a Job for which the queue has no room, and a new
/// Pod template that is known to get no running Pod.
struct WorkloadAdmission: Sendable {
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
      identity: identity, kind: kind, canDefer: pods.searches != nil)
    // Invalid annotations are the preview's refusal.
    let annotations = annotations(of: workload, check, in: request.namespace)
    let isPerPod = annotations?.expandedKey != nil
    // With a key for each Pod, all of them can be Ready.
    let capacity = isPerPod ? Int.max : annotations?.length ?? 1
    let rollout = RolloutCheck(kind: kind, spec: spec, capacity: capacity)
    let key = check.guardedKey(of: workload)
    let isNewKey = old.map { check.guardedKey(of: $0) != key } ?? false
    let rivals =
      isNewKey && !isPerPod ? await rivals(for: key, request, rollout, annotations, deadline) : nil
    let preview = await preview(
      template, of: request, member: check.member(of: workload), deadline: deadline)
    let isInitOnly = InitOnlyGuard.applies(toWorkload: workload, of: identity)
    let limitsReadyPods = annotations?.standby == .unready && !isInitOnly
    if let old, Self.changesTemplate(of: old, to: template, kind) {
      if let refusal = preview.refusal, rollout.stopsOldPodsFirst || !refusal.isTemporary {
        return .denied("the Pods of this template would be refused: \(refusal.message)")
      }
      // Only a Deployment keeps its old template, from which it replaces a Pod that is lost.
      if isNewKey, rollout.stopsOldPodsFirst || kind == .daemonSet, rollout.replicas > 0,
        check.replicas(of: old) > 0,
        let reason = preview.plan?.resourceShortage ?? (annotations?.policy == .deny ? rivals : nil)
      {
        return .denied("this would stop the application, because \(reason)")
      }
      if let annotations, !isNewKey, !isInitOnly, !isPerPod,
        InitOnlyGuard.applies(toWorkload: old, of: identity),
        outlastsNewPod(annotations.key, request, rollout)
      {
        let remedy = kind == .deployment ? "set spec.strategy to type: Recreate, or " : ""
        return .denied(
          "the old Pods hold the key only for their init containers, so they would run beside the "
            + "new holder: \(remedy)change the key too, or name any new container in "
            + identity.unguardedContainersAnnotation)
      }
      if kind == .statefulSet, key != nil, isInitOnly, !isNewKey, !isPerPod,
        !InitOnlyGuard.applies(toWorkload: old, of: identity),
        (1..<max(rollout.replicas, 1)).contains(check.replicas(of: old))
      {
        return .denied(
          "Kubernetes would replace the Pod that keeps the key only after the added Pods, which "
            + "wait for it: raise replicas once the new template is rolled out")
      }
      if isNewKey, !isInitOnly, let capacity = annotations?.length,
        let message = check.refusal(of: workload, replacing: old, capacity: capacity)
      {
        return .denied(message)
      }
    }
    var response = AdmissionResponse.allowed
    if kind == .job, old == nil {
      response =
        queue(workload, check, in: request.namespace)
        ?? .init(patch: try? CopiedMarks(of: identity).removal(fromJob: workload)?.bytes)
    }
    response.warnings += check.warnings(for: workload, replacing: old) + preview.warnings
    if limitsReadyPods { response.warnings += warnings(rollout, preview.plan) }
    let readySeconds = (try? spec.field("minReadySeconds"))?.integer ?? 0
    if isNewKey, limitsReadyPods, rollout.problem == .needsHandover,
      readySeconds > 0
    {
      response.warnings.append(
        "a placeholder Pod without the application will be Ready for \(readySeconds) s, and can get "
          + "requests: set minReadySeconds only once all Pods have the key")
    }
    if let rivals { response.warnings.append("the new Pods cannot run, because \(rivals)") }
    return response
  }

  /// Whether a Pod of the workload that has started without keeping the key would still run when a new one starts.
  /// None has after a failed migration, so that can be rolled back.
  private func outlastsNewPod(
    _ key: NamespacedKey, _ request: AdmissionRequest, _ rollout: RolloutCheck
  ) -> Bool {
    let own = pods.existingPods(key).filter { pod in
      let workload = pod.controller?.workload
      return pod.isStaying && pod.reference.namespace == request.namespace
        && workload?.kind == request.kind.kind && workload?.name == request.name
    }
    // The release that stopped keeping the key has not finished, and must be able to roll back.
    if own.contains(where: { $0.need == .whileItRuns }) { return false }
    let count = own.count { $0.need == .over }
    guard rollout.kind == .deployment else { return count > (rollout.kind == .statefulSet ? 1 : 0) }
    return count > 0
      && (try? request.object?.field("spec", "strategy", "type"))?.string != "Recreate"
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
      member: check.member(of: workload), defaultPolicy: defaultPolicy)
  }

  private static func changesTemplate(of old: JSONNode, to template: JSONNode, _ kind: WorkloadKind)
    -> Bool
  {
    let before = try? old.field("spec").flatMap(kind.template).map(JSONValue.init)
    return before != (try? JSONValue(template))
  }

  /// Says which other workloads' templates fill a key. Returns nil if they leave room, or cannot be listed.
  private func rivals(
    for key: String?, _ request: AdmissionRequest, _ rollout: RolloutCheck,
    _ annotations: PodAnnotations?, _ deadline: Duration
  ) async -> String? {
    guard let key, annotations != nil, rollout.kind != .job, rollout.kind != .cronJob,
      let found = try? await pods.searches?.replicas(
        key, request.namespace, (pods.time.now * 2 + deadline) / 3)
    else { return nil }
    let others = found.filter { $0.key.kind != request.kind.kind || $0.key.name != request.name }
    guard others.values.reduce(0, +) >= rollout.capacity,
      let first = others.keys.min(by: { $0.name < $1.name })
    else { return nil }
    let more = others.count > 1 ? " and \(others.count - 1) more" : ""
    return "the key is taken by \(first.kind) \(first.name.truncated(toBytes: 100))\(more): give "
      + "each workload its own key"
  }

  private func preview(
    _ template: JSONNode, of request: AdmissionRequest, member: String?, deadline: Duration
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
    return await pods.preview(
      template, namespace: request.namespace, member: member, deadline: deadline)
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

  /// Warns about a rollout that cannot finish, or has needless downtime.
  private func warnings(_ rollout: RolloutCheck, _ plan: PodPlan?) -> [String] {
    let capacity = rollout.capacity
    let resource = pods.claims.hook.annotationRules.length == nil ? "the lock" : "a permit"
    let standby = "annotate the Pod template with \(identity.standbyAnnotation): ready"
    let warning: String? =
      switch rollout.problem {
      case nil: nil
      case .needsHandover:
        plan?.rolloutObstacle.map {
          "a Pod that \($0) cannot wait beside the old one, so rollouts can hang: set spec.strategy "
            + "to type: Recreate"
        }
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
    let hasGap = rollout.stopsOldPodsFirst || rollout.problem == .needsHandover
    let downtime = hasGap && rollout.replicas == 1 ? plan?.downtimeWarnings : nil
    return [warning].compactMap(\.self) + (downtime ?? [])
  }
}
