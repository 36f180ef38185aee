package import JSON
package import PodContract

/// Removes the marks that a new Pod or Job has brought along, as a copy or a restored object does.
///
/// *Marks* are the labels, annotations and scheduling gate that only the hook may set. The admission
/// policy `HOOK-marks` refuses them where the webhook has not removed or recomputed them.
package struct CopiedMarks {
  private let identity: HookIdentity

  package init(of identity: HookIdentity) { self.identity = identity }

  /// The labels that say what an object waits for, or why it cannot run.
  private var stateLabels: [String] { [identity.conditionLabel, identity.queueLabel] }
  /// The labels that only an admitted object has. `guard off` also sets the holder label.
  private var ownLabels: [String] { stateLabels + [identity.managedLabel, identity.lockIDLabel] }

  /// Returns the patch that removes the marks of a Pod that gets no sidecar, or nil if there is none.
  ///
  /// - Throws: If a field that is read appears twice.
  package func removal(fromPod pod: JSONNode) throws(JSONError) -> JSONPatch? {
    // A controller that selects such a label would replace each Pod that loses it, without end. So
    // the policy refuses its Pods instead.
    guard try PodManifest(pod).owner()?.hasPrefix("Job/") != false else { return nil }
    var patch = JSONPatch()
    try removeAll(from: pod, at: [], in: &patch)
    return patch.isEmpty ? nil : patch
  }

  /// Returns the patch that removes the marks of a Job, or nil if there is none.
  ///
  /// - Throws: If a field that is read appears twice.
  package func removal(fromJob job: JSONNode) throws(JSONError) -> JSONPatch? {
    var patch = JSONPatch()
    try removeAll(from: job, at: [], in: &patch)
    // The API server gives a Job without labels those of its template.
    if let template = try job.field("spec", "template") {
      try removeAll(from: template, at: ["spec", "template"], in: &patch)
    }
    return patch.isEmpty ? nil : patch
  }

  /// Removes the marks of a guarded Pod that injecting its sidecar does not overwrite.
  func removeState(from pod: PodManifest, in patch: inout JSONPatch) throws(JSONError) {
    try remove(
      stateLabels, gates: [identity.queueLabel], metadata: pod.metadata, spec: pod.spec, at: [],
      in: &patch)
  }

  private func removeAll(
    from object: JSONNode, at path: [String], in patch: inout JSONPatch
  ) throws(JSONError) {
    let metadata = try object.field("metadata")
    let labels = try metadata?.field("labels")?.members.map(\.key) ?? []
    let wasRequeued = try metadata?.field("annotations", HookIdentity.requeuedAtAnnotation) != nil
    guard wasRequeued || labels.contains(where: ownLabels.contains) else { return }
    try remove(
      ownLabels + [identity.holderLabel], gates: [identity.queueLabel, identity.diskGate],
      metadata: metadata, spec: object.field("spec"), at: path, in: &patch)
  }

  /// Removes those of `labels` and `gates` that are present, and the queue's times.
  private func remove(
    _ labels: [String], gates names: [String], metadata: JSONNode?, spec: JSONNode?,
    at path: [String],
    in patch: inout JSONPatch
  ) throws(JSONError) {
    let times = [
      identity.queuedAtAnnotation, identity.idleSinceAnnotation, HookIdentity.requeuedAtAnnotation,
    ]
    let marks = labels.map { ("labels", $0) } + times.map { ("annotations", $0) }
    for (field, name) in marks where try metadata?.field(field, name) != nil {
      patch.remove(JSONPointer(tokens: path + ["metadata", field, name]))
    }
    let gates = try spec?.field("schedulingGates")?.elements ?? []
    for (index, gate) in gates.enumerated().reversed()
    where try names.contains(gate.field("name")?.string ?? "") {
      patch.remove(JSONPointer(tokens: path + ["spec", "schedulingGates", String(index)]))
    }
  }
}
