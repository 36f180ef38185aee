import HookStatus
import JSON
import Kubernetes
import PodContract
import PodInjection

/// Reviews a Deployment or other workload that has the hook's annotations, so that its owner
/// learns of problems from `kubectl apply` instead of from a rollout that hangs.
///
/// It queues Jobs, and refuses a workload only if the queue is full or unguarded Pods would be
/// added. It also changes a Deployment strategy that cannot work. Every rollout begins with an
/// update of the Deployment, so this also covers a Deployment that was scaled through its `scale`
/// subresource in the meantime.
struct WorkloadAdmission: Sendable {
  let pods: PodAdmission

  private var identity: HookIdentity { pods.identity }

  /// - Parameter deadline: The deadline for image look-ups, on the monotonic clock.
  func review(
    _ request: AdmissionRequest, kind: WorkloadKind, deadline: Duration
  ) async -> AdmissionResponse {
    guard let workload = request.object else { return .allowed }
    if kind == .job, let old = request.oldObject,
      let response = try? QueueAdmission.reviewUpdate(of: old, to: workload, identity)
    {
      return response
    }
    let check = AnnotationCheck(
      identity: identity, kind: kind, canDefer: pods.hasUnguardedPods != nil)
    let mistakes = check.warnings(for: workload, replacing: request.oldObject)
    let merged = kind == .deployment ? try? Self.mergedStrategy(of: request) : nil
    let isNewJob = kind == .job && request.oldObject == nil
    let patch =
      isNewJob
      ? try? CopiedMarks(of: identity).removal(fromJob: workload)?.bytes : merged.map(Self.patch)
    guard let spec = try? workload.field("spec"),
      let template = try? kind.template(in: spec),
      let annotations = try? template.field("metadata", "annotations"),
      (try? annotations.field(identity.guardAnnotation))?.string == "true"
    else { return AdmissionResponse(patch: patch, warnings: mistakes) }
    // Invalid annotations are reported as a refusal below.
    let capacity = try? PodAnnotations(
      reading: annotations, in: request.namespace, of: identity, by: pods.claims.annotationRules
    ).length
    if let capacity, let old = request.oldObject,
      let message = check.refusal(of: workload, replacing: old, capacity: capacity)
    {
      return .denied(message)
    }
    var response =
      (try? reviewRollout(
        kind, in: request.namespace, spec: spec, annotations: annotations, merged: merged))
      ?? AdmissionResponse(patch: patch)
    if isNewJob {
      response =
        queue(workload, in: request.namespace, annotations: annotations) ?? .init(patch: patch)
    }
    let replicas = (try? spec.field("replicas"))?.integer ?? 1
    let isUpdate = request.operation == "UPDATE"
    var pods = pods
    pods.resourcePolicies = { namespace in
      // A quota's usage includes the workload's own Pods, which the new ones replace.
      self.pods.resourcePolicies(namespace).map {
        (isUpdate ? $0.ignoringUsage() : $0).divided(among: replicas)
      }
    }
    let podWarnings = await pods.warnings(
      forTemplate: template, namespace: request.namespace, deadline: deadline)
    response.warnings.insert(contentsOf: mistakes + podWarnings, at: 0)
    if replicas > 1, merged == nil, (try? Self.keepsSingleReplicaStrategy(request)) == true {
      response.warnings.append(
        "spec.strategy is still type: Recreate, which this webhook sets for one replica, so a "
          + "rollout stops all \(replicas) Pods at once; set type: RollingUpdate to avoid that")
    }
    return response
  }

  /// Returns nil if the Job does not join the queue.
  private func queue(
    _ job: JSONNode, in namespace: String, annotations: JSONNode
  ) -> AdmissionResponse? {
    let annotations = try? PodAnnotations(
      reading: annotations, in: namespace, of: identity, by: pods.claims.annotationRules,
      defaultPolicy: .wait)
    guard annotations?.policy == .wait else { return nil }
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

  /// - Parameter merged: The result of ``mergedStrategy(of:)``.
  /// - Returns: `nil` if the workload can roll out.
  private func reviewRollout(
    _ kind: WorkloadKind, in namespace: String, spec: JSONNode, annotations: JSONNode,
    merged: JSONValue?
  ) throws -> AdmissionResponse? {
    let annotations = try PodAnnotations(
      reading: annotations, in: namespace, of: identity, by: pods.claims.annotationRules)
    let capacity = annotations.length
    guard annotations.standby != .ready,
      let problem = try RolloutCheck(capacity: capacity)
        .problem(of: kind, spec: spec, strategyType: merged?["type"]?.string)
    else { return nil }
    var strategy = merged
    if problem == .blockedStrategy || problem == .singleReplica {
      strategy = capacity == 1 ? Self.recreate : Self.stopFirst
    }
    return AdmissionResponse(
      patch: strategy.map(Self.patch), warnings: [warning(problem, capacity: capacity)])
  }

  /// A Deployment is available with `replicas` minus `maxUnavailable` Pods, and Helm 3 waits for no
  /// more. So only this strategy both stops a single Pod first and requires its replacement.
  private static let recreate: JSONValue = ["type": "Recreate"]
  /// Stops one old Pod before it creates a new one.
  private static let stopFirst: JSONValue = [
    "type": "RollingUpdate", "rollingUpdate": ["maxSurge": 0, "maxUnavailable": 1],
  ]

  /// Server-side apply merges a manifest with what this webhook wrote. That can give `Recreate`
  /// with `rollingUpdate`, which is invalid. The part that the update adds is the one that is meant.
  ///
  /// - Returns: The strategy that is meant, or `nil` if there is no such contradiction.
  private static func mergedStrategy(of request: AdmissionRequest) throws -> JSONValue? {
    guard let strategy = try request.object?.field("spec", "strategy"),
      try strategy.field("type")?.string == "Recreate",
      let limits = try strategy.field("rollingUpdate"),
      let oldType = try request.oldObject?.field("spec", "strategy", "type")?.string
    else { return nil }
    guard oldType == "Recreate" else { return recreate }
    return ["type": "RollingUpdate", "rollingUpdate": try JSONValue(limits)]
  }

  /// Whether a Deployment had one replica and `Recreate`, and the update keeps that strategy.
  private static func keepsSingleReplicaStrategy(_ request: AdmissionRequest) throws -> Bool {
    guard let old = try request.oldObject?.field("spec"), try old.field("replicas")?.integer == 1,
      try old.field("strategy", "type")?.string == "Recreate"
    else { return false }
    return try request.object?.field("spec", "strategy", "type")?.string == "Recreate"
  }

  private static func patch(strategy: JSONValue) -> [UInt8] {
    var patch = JSONPatch()
    patch.replace(JSONPointer("spec", "strategy"), strategy.write)
    return patch.bytes
  }

  private func warning(_ problem: RolloutCheck.Problem, capacity: Int) -> String {
    let resource = pods.claims.annotationRules.length == nil ? "the lock" : "a permit"
    let standby = "annotate the Pod template with \(identity.standbyAnnotation): ready"
    return switch problem {
    case .blockedStrategy where capacity == 1, .singleReplica:
      "changed spec.strategy to type: Recreate, because a new Pod gets \(resource) only after the "
        + "old one stops; set this value to avoid this warning"
    case .surgingSingleReplica:
      "with this maxUnavailable the Deployment counts as available without any Pod, so Helm 3's "
        + "--wait and --atomic accept a broken release; set spec.strategy to type: Recreate"
    case .blockedStrategy:
      "changed spec.strategy.rollingUpdate to maxSurge: 0, maxUnavailable: 1, because a new Pod "
        + "gets \(resource) only after an old one stops; set these values to avoid this warning"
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
