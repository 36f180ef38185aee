import JSON
import Kubernetes
import PodContract
import PodInjection

/// Reviews a Deployment or other workload that has the hook's annotations, so that its owner
/// learns of problems from `kubectl apply` instead of from a rollout that hangs.
///
/// It never refuses a workload and never uses the store. Its only change is to a Deployment
/// strategy that can never finish. Every rollout begins with an update of the Deployment, so this
/// also covers a Deployment that was scaled through its `scale` subresource in the meantime.
struct WorkloadAdmission: Sendable {
  let pods: PodAdmission

  private var identity: HookIdentity { pods.identity }

  /// - Parameter deadline: The deadline for image look-ups, on the monotonic clock.
  func review(
    _ request: AdmissionRequest, kind: WorkloadKind, deadline: Duration
  ) async -> AdmissionResponse {
    guard let workload = request.object else { return .allowed }
    let mistakes = AnnotationCheck(identity: identity, kind: kind)
      .warnings(for: workload, replacing: request.oldObject)
    guard let spec = try? workload.field("spec"),
      let template = try? kind.template(in: spec),
      let annotations = try? template.field("metadata", "annotations"),
      (try? annotations.field(identity.guardAnnotation))?.string == "true"
    else { return AdmissionResponse(patch: nil, warnings: mistakes) }
    // Invalid annotations are reported as a refusal below.
    var response = (try? reviewRollout(kind, spec: spec, annotations: annotations)) ?? .allowed
    let podWarnings = await pods.warnings(
      forTemplate: template, namespace: request.namespace, deadline: deadline)
    response.warnings.insert(contentsOf: mistakes + podWarnings, at: 0)
    return response
  }

  private func reviewRollout(
    _ kind: WorkloadKind, spec: JSONNode, annotations: JSONNode
  ) throws -> AdmissionResponse {
    let annotations = try PodAnnotations(
      reading: annotations, of: identity, by: pods.claims.annotationRules)
    guard annotations.standby != .ready,
      let problem = try RolloutCheck(capacity: annotations.length).problem(of: kind, spec: spec)
    else { return .allowed }
    return AdmissionResponse(
      patch: problem == .blockedStrategy ? Self.stopFirstPatch : nil,
      warnings: [warning(problem, capacity: annotations.length)])
  }

  /// Makes a Deployment stop an old Pod before it creates a new one.
  private static let stopFirstPatch: [UInt8] = {
    var patch = JSONPatch()
    patch.replace(JSONPointer("spec", "strategy", "rollingUpdate")) { value in
      value.object {
        $0.field("maxSurge", 0)
        $0.field("maxUnavailable", 1)
      }
    }
    return patch.bytes
  }()

  private func warning(_ problem: RolloutCheck.Problem, capacity: Int) -> String {
    let resource = pods.claims.annotationRules.length == nil ? "the lock" : "a permit"
    let standby = "annotate the Pod template with \(identity.standbyAnnotation): ready"
    return switch problem {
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
