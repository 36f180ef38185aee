import Coordination
import JSON
import Kubernetes

/// Admits or refuses one Pod with valid hook annotations: acquires a claim (a lock or permit in the
/// store, for the sidecar to take over) and builds the patch.
struct GuardedPodAdmission {
  let admission: PodAdmission
  let request: AdmissionRequest
  let pod: GuardedPod
  let annotations: PodAnnotations
  let plan: PodPlan
  let key: NamespacedKey
  let deadline: Duration

  private var claims: any ClaimProvider { admission.claims }
  private var injection: SidecarInjection {
    SidecarInjection(
      identity: admission.identity, template: admission.template, pod: pod.manifest, plan: plan)
  }

  func decide() async throws -> PodAdmission.Verdict {
    if let verdict = try await reinvocation() { return verdict }
    let holder = Holder(
      pod: pod.name, isGeneratedName: pod.isGeneratedName, owner: pod.owner,
      since: admission.wallClock())
    let isDryRun = request.isDryRun
    let result =
      isDryRun
      ? try await claims.dryRunAcquire(key, annotations, for: holder, deadline: deadline)
      : try await claims.acquire(key, annotations, for: holder, deadline: deadline)
    switch result {
    case .granted(let token, let fencingToken):
      if !isDryRun { admission.claimCollector?.track(key, token) }
      do throws(JSONError) {
        return try admit(
          isDryRun ? .dryRun : .granted, token: token, hasClaim: true, fencingToken: fencingToken)
      } catch {
        if !isDryRun { claims.releaseInBackground(key, token: token) }
        throw error
      }
    case .refused(let outcome, let message):
      guard annotations.policy == .wait else { return verdict(.denied(message), outcome) }
      return try admit(
        isDryRun ? .dryRun : .waiting, token: isDryRun ? ClaimResult.placeholder : .random(),
        hasClaim: false, fencingToken: nil)
    }
  }

  private func admit(
    _ outcome: AdmissionOutcome, token: Token, hasClaim: Bool, fencingToken: UInt64?
  ) throws(JSONError) -> PodAdmission.Verdict {
    let fencing = PodFencing(
      fence: plan.fence, isFallback: plan.isFallback, otherContainers: plan.containers.count)
    let sidecar = claims.sidecarArguments(annotations, fencing: fencing)
    let injected = try injection.inject(
      .init(
        key: key, token: token, arguments: sidecar.arguments, hasClaim: hasClaim,
        fencingToken: fencingToken))
    var warnings = sidecar.warnings + injected.warnings
    if let weakness = admission.template.fenceWarning { warnings.append(weakness) }
    return verdict(
      response(injected.patch, warnings: warnings), outcome,
      claim: outcome == .granted ? token : nil)
  }

  private func response(_ patch: JSONPatch, warnings: [String] = []) -> AdmissionResponse {
    AdmissionResponse(
      patch: patch.isEmpty ? nil : patch.bytes,
      warnings: (plan.warnings + warnings).map {
        $0.truncated(toBytes: PodAdmission.maximumWarningBytes)
      })
  }

  private func verdict(
    _ response: AdmissionResponse, _ outcome: AdmissionOutcome, claim: Token? = nil
  ) -> PodAdmission.Verdict {
    PodAdmission.Verdict(
      response: response, outcome: outcome, key: key, pod: pod.displayName, claim: claim)
  }

  // MARK: - Reinvocation

  /// Distinguishes a reinvocation of the webhook from a copied or forged Pod.
  ///
  /// An existing sidecar is kept only if its token is a pending claim on this key for a Pod of the
  /// same name. A copy of a running Pod has a token that is already bound, and an earlier copy has
  /// a different name. The request's UID cannot be used, because it changes on every call.
  ///
  /// - Returns: `nil` if this is not a reinvocation.
  private func reinvocation() async throws -> PodAdmission.Verdict? {
    let existing = injection.existing
    guard existing.count == 1, let sidecar = existing.first else { return nil }
    let arguments = try sidecar.node.strings("args")
    guard arguments.count > 2, arguments[0] == "sidecar",
      arguments[1] == key.description.escapingDollars
    else { return nil }
    let token = Token(arguments[2])
    var hasClaim = true
    if token == ClaimResult.placeholder {
      guard request.isDryRun else { return nil }
      // The sidecar may come from an older dry run, so check the store's current state.
      let current = try await claims.dryRunAcquire(
        key, annotations, for: Holder(pod: pod.name, since: 0), deadline: deadline)
      if case .refused = current { hasClaim = false }
      guard hasClaim || annotations.policy == .wait else { return nil }
    } else {
      guard let holder = try await claims.pendingHolder(key, token: token, deadline: deadline),
        holder.pod == pod.name, holder.isGeneratedName == pod.isGeneratedName
      else { return nil }
    }
    // Containers that other webhooks added since can change the plan.
    guard try injection.fitsPlan(sidecar, hasClaim: hasClaim) else {
      let fencingToken = try pod.annotations.field(admission.identity.fencingTokenAnnotation)
      return try admit(
        .reinvoked, token: token, hasClaim: hasClaim,
        fencingToken: fencingToken?.string.flatMap { UInt64($0) })
    }
    // Keep the sidecar as it is, including what other webhooks changed in it.
    let port = arguments.value(after: "--probe-address")?.split(separator: ":").last
    var patch = JSONPatch()
    try injection.writeSurroundings(probePort: port.flatMap { Int($0) }, to: &patch)
    return verdict(response(patch), .reinvoked)
  }
}
