import Core
import HookFacts
import JSON
import PodContract

/// Finds mistakes in a guarded workload's annotations that cause no refusal. The chart's opt-in policy refuses
/// those that would leave its Pods unguarded.
struct AnnotationCheck {
  let identity: HookIdentity
  let kind: WorkloadKind
  /// Whether new Pods wait for the workload's unguarded ones, which needs the controller.
  let canDefer: Bool

  /// The maximum number of unknown annotations to report.
  private static let unknownLimit = 3

  /// Returns the admission warnings.
  ///
  /// - Parameter old: The workload before an update; `nil` if it is being created.
  func warnings(for workload: JSONNode, replacing old: JSONNode?) -> [String] {
    guard let key = guardedKey(of: workload) else { return [] }
    let annotations = templateAnnotations(of: workload)
    let names = annotations?.members.map(\.key) ?? []
    var warnings = identity.unknown(amongAnnotations: names).prefix(Self.unknownLimit).map {
      "unknown annotation \($0) is ignored; check its spelling"
    }
    let timeout = identity.startTimeoutAnnotation
    let outer = try? workload.field("metadata", "annotations")
    if value(timeout, in: outer) != nil, value(timeout, in: annotations) == nil {
      warnings.append("\(timeout) is ignored here: move it to the Pod template")
    }
    let concurrency = (try? workload.field("spec", "concurrencyPolicy"))?.string ?? "Allow"
    if kind == .cronJob, concurrency == "Allow" {
      warnings.append(
        "while the key is held, this CronJob's runs pile up, and each starts however late: set "
          + "concurrencyPolicy: Forbid")
    }
    // A workload's status omits terminating Pods, so it cannot show that none is left.
    let oldKey = old.flatMap(guardedKey)
    // A StatefulSet's Pod is gone before the next of its name is created.
    let adoptsEachPod = kind == .statefulSet && KeyTemplate(key).isPerPod && oldKey == nil
    let changesKeyInPlace = oldKey != nil && kind != .deployment
    if old != nil, oldKey != key, !adoptsEachPod, !canDefer || changesKeyInPlace {
      warnings.append(
        "existing Pods are not guarded by this key, and can overlap with new Pods until they "
          + "have terminated; ignore this warning if the workload has no Pods left")
    }
    return warnings.map { $0.truncated(toBytes: PodAdmission.maximumWarningBytes) }
  }

  /// Returns why an update of a workload with unguarded Pods must be refused, if it would start more.
  ///
  /// The Deployment controller scales before it rolls out, so the old ReplicaSet gets the new replicas.
  ///
  /// - Parameter capacity: How many Pods of the key may run.
  func refusal(of workload: JSONNode, replacing old: JSONNode, capacity: Int) -> String? {
    let before = replicas(of: old)
    let after = replicas(of: workload)
    guard kind == .deployment, before > 0, after > max(before, capacity)
    else { return nil }
    return
      "Kubernetes would scale the unguarded Pods from \(before) to \(after) before it replaces "
      + "them: keep replicas: \(before), and raise that once all Pods have the key"
  }

  /// Returns the name of a StatefulSet's first Pod, or nil for any other kind.
  func member(of workload: JSONNode) -> String? {
    guard kind == .statefulSet else { return nil }
    let name = (try? workload.field("metadata", "name"))?.string ?? ""
    let ordinal = (try? workload.field("spec", "ordinals", "start"))?.integer ?? 0
    return "\(name.truncated(toBytes: 253))-\(ordinal)"
  }

  func replicas(of workload: JSONNode) -> Int {
    (try? workload.field("spec", "replicas"))?.integer ?? 1
  }

  func templateAnnotations(of workload: JSONNode) -> JSONNode? {
    guard let spec = try? workload.field("spec") else { return nil }
    return try? kind.template(in: spec)?.field("metadata", "annotations")
  }

  private func value(_ name: String, in annotations: JSONNode?) -> String? {
    (try? annotations?.field(name))?.string
  }

  /// Returns `nil` if the workload's Pods are not guarded.
  func guardedKey(of workload: JSONNode) -> String? {
    identity.guardedKey(in: templateAnnotations(of: workload))
  }
}
