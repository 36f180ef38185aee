import Coordination
import Core
import JSON
import Kubernetes

/// Decides whether a Pod may be created and how to patch it. This is the webhook's logic without
/// HTTP.
struct PodAdmission: Sendable {
  /// The response for the API server, with details for logs and metrics.
  struct Verdict: Sendable {
    let response: AdmissionResponse
    let outcome: AdmissionOutcome
    /// The requested key; `nil` if the Pod has not opted in or its annotations are invalid.
    let key: NamespacedKey?
    /// The Pod's name, or its `generateName` prefix.
    let pod: String
    /// The claim: the lock or permit acquired for this Pod. Release it if the response cannot be
    /// delivered.
    let claim: Token?
  }

  /// The API server may cut longer warnings.
  static let maximumWarningBytes = 256

  let identity: HookIdentity
  var template: SidecarTemplate
  let claims: any ClaimProvider
  /// Tells whether a Pod that cannot use the supervisor can fall back to `restart-all`.
  var fenceDetector: FenceDetector?
  /// Tracks each granted claim, in case its Pod is never created.
  var claimCollector: OrphanedClaimCollector?
  /// Finds the commands of containers that have none; `nil` if look-ups are off.
  var images: (any ImageLookup)?
  /// Whether the reaper runs, and so can set the `holder` label that `standby: ready` needs.
  var canLabelHolders = false
  /// Knows how sidecars reach the store API; `nil` unless the store is Leases.
  var storeRoutes: StoreRouteMonitor?
  /// The clock of the deadlines.
  var time: any TimeSource = SystemTime()
  /// Returns Unix time in seconds.
  var wallClock: @Sendable () -> Int = { SystemTime().unixSeconds }

  /// Reviews a request. Errors become refusals, so the webhook fails closed.
  ///
  /// - Parameter deadline: The deadline for store operations, on the monotonic clock.
  func review(_ request: AdmissionRequest, deadline: Duration) async -> Verdict {
    var pod = ""
    var key: NamespacedKey?
    do {
      guard let guarded = try guardedPod(request) else {
        return Verdict(
          response: .allowed, outcome: .notGuarded, key: nil, pod: request.name, claim: nil)
      }
      pod = guarded.displayName
      let annotations = try PodAnnotations(
        reading: guarded.annotations, of: identity, by: claims.annotationRules)
      key = NamespacedKey(namespace: request.namespace, key: annotations.key)
      guard !request.namespace.isEmpty else {
        return refuse(.ambiguous, .denied("the request has no namespace"), nil, pod)
      }
      var admission = self
      if let storeRoutes { admission.template.storeRoute = try storeRoutes.route() }
      let planner = PodPlanner(
        admission: admission, pod: guarded.manifest, annotations: annotations,
        namespace: request.namespace, deadline: deadline)
      let decision = GuardedPodAdmission(
        admission: admission, request: request, pod: guarded, annotations: annotations,
        plan: try await planner.plan(),
        key: NamespacedKey(namespace: request.namespace, key: annotations.key), deadline: deadline)
      return try await decision.decide()
    } catch let error as PodRefusal {
      return refuse(error.outcome, .denied(error.message), key, pod)
    } catch let error as any ClaimError {
      return refuse(error.outcome, .failed(error.description), key, pod)
    } catch {
      return refuse(.ambiguous, .denied("the Pod cannot be read: \(error)"), key, pod)
    }
  }

  /// The warnings or the refusal that Pods of a workload would get, whatever the store says. Only
  /// the workload's controller sees them when it creates a Pod.
  ///
  /// - Parameter podTemplate: A Pod template, with `metadata` and `spec`.
  /// - Returns: Nothing if the template does not opt in to this hook.
  func warnings(
    forTemplate podTemplate: JSONNode, namespace: String, deadline: Duration
  ) async -> [String] {
    let webhook = identity.name("webhook")
    do {
      guard let pod = try guardedPod(podTemplate) else { return [] }
      let annotations = try PodAnnotations(
        reading: pod.annotations, of: identity, by: claims.annotationRules)
      var warnings = try await PodPlanner(
        admission: self, pod: pod.manifest, annotations: annotations, namespace: namespace,
        deadline: deadline
      ).plan().warnings
      if let weakness = template.fenceWarning { warnings.append(weakness) }
      return warnings.map { $0.truncated(toBytes: Self.maximumWarningBytes) }
    } catch let error as PodRefusal {
      return ["\(webhook) \(error.isTemporary ? "may" : "will") refuse the Pods: \(error.message)"]
    } catch {
      return ["\(webhook) will refuse the Pods: the Pod cannot be read: \(error)"]
    }
  }

  /// The Pod, if the request creates one that opts in to this hook.
  private func guardedPod(_ request: AdmissionRequest) throws -> GuardedPod? {
    guard request.operation == "CREATE", request.kind.kind == "Pod", request.kind.group.isEmpty,
      let object = request.object
    else { return nil }
    return try guardedPod(object)
  }

  private func guardedPod(_ object: JSONNode) throws -> GuardedPod? {
    guard let annotations = try object.field("metadata", "annotations"),
      try annotations.field(identity.guardAnnotation)?.string == "true",
      // Skip mirror Pods: the kubelet runs a static Pod regardless of admission.
      try annotations.field("kubernetes.io/config.mirror") == nil
    else { return nil }
    return try GuardedPod(PodManifest(object), annotations: annotations)
  }

  private func refuse(
    _ outcome: AdmissionOutcome, _ response: AdmissionResponse, _ key: NamespacedKey?, _ pod: String
  ) -> Verdict {
    Verdict(response: response, outcome: outcome, key: key, pod: pod, claim: nil)
  }
}

/// A Pod that opts in to the hook with its annotation.
struct GuardedPod {
  /// Longer than any valid `Kind/name`. The API server validates names only after admission.
  private static let maximumNameBytes = 320

  let manifest: PodManifest
  let annotations: JSONNode
  let name: String
  let isGeneratedName: Bool
  let owner: String?

  init(_ manifest: PodManifest, annotations: JSONNode) throws(JSONError) {
    self.manifest = manifest
    self.annotations = annotations
    let (name, isGenerated) = try manifest.name()
    self.name = name.truncated(toBytes: Self.maximumNameBytes)
    isGeneratedName = isGenerated
    owner = try manifest.owner().map { $0.truncated(toBytes: Self.maximumNameBytes) }
  }

  var displayName: String { isGeneratedName ? name + "…" : name }
}
