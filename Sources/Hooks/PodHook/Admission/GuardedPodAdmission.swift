import Coordination
import JSON
import Kubernetes

/// Admits or refuses one Pod with valid hook annotations: acquires a claim (a lock or permit in
/// Redis or etcd, for the sidecar to take over) and builds the patch.
struct GuardedPodAdmission {
  let admission: PodAdmission
  let request: AdmissionRequest
  let pod: GuardedPod
  let annotations: PodAnnotations
  let key: NamespacedKey
  let deadline: Duration

  private var claims: any ClaimProvider { admission.claims }
  private var injection: SidecarInjection {
    SidecarInjection(
      identity: admission.identity, template: admission.currentTemplate, pod: pod.manifest)
  }

  func decide() async throws -> PodAdmission.Verdict {
    if let port = try await reinvokedProbePort() { return try reinvoked(port) }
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
          isDryRun ? .dryRun : .granted, token: token, fencingToken: fencingToken)
      } catch {
        if !isDryRun { claims.releaseInBackground(key, token: token) }
        throw error
      }
    case .refused(let outcome, let message):
      guard annotations.policy == .wait else { return verdict(.denied(message), outcome) }
      return isDryRun
        ? try admit(.dryRun, token: ClaimResult.placeholder, fencingToken: nil)
        : try admit(.waiting, token: .random(), fencingToken: nil)
    }
  }

  private func admit(
    _ outcome: AdmissionOutcome, token: Token, fencingToken: UInt64?
  ) throws(JSONError) -> PodAdmission.Verdict {
    let injection = injection
    let sidecar = claims.sidecarArguments(annotations, otherContainers: injection.others.count)
    let injected = try injection.inject(
      .init(key: key, token: token, arguments: sidecar.arguments, fencingToken: fencingToken))
    return verdict(
      AdmissionResponse(
        patch: injected.patch.bytes, warnings: sidecar.warnings + injected.warnings),
      outcome, claim: outcome == .granted ? token : nil)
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
  /// - Returns: `nil` if this is not a reinvocation. Otherwise the sidecar's probe port, which is
  ///   itself `nil` if it has none.
  private func reinvokedProbePort() async throws -> Int?? {
    let existing = injection.existing
    guard existing.count == 1, let sidecar = existing.first else { return nil }
    let arguments = try sidecar.node.field("args")?.elements.compactMap(\.string) ?? []
    guard arguments.count > 2, arguments[0] == "sidecar",
      arguments[1].replacingDoubleDollars == key.description
    else { return nil }
    let port = Self.probePort(arguments)
    let token = Token(arguments[2])
    if token == ClaimResult.placeholder {
      guard request.isDryRun else { return nil }
      // The sidecar may come from an older dry run, so check the store's current state.
      let current = try await claims.dryRunAcquire(
        key, annotations, for: Holder(pod: pod.name, since: 0), deadline: deadline)
      if case .refused = current, annotations.policy != .wait { return nil }
      return .some(port)
    }
    guard let holder = try await claims.pendingHolder(key, token: token, deadline: deadline),
      holder.pod == pod.name, holder.isGeneratedName == pod.isGeneratedName
    else { return nil }
    return .some(port)
  }

  /// Changes only the Istio annotations, in case Istio's proxy was injected after the first call.
  private func reinvoked(_ port: Int?) throws(JSONError) -> PodAdmission.Verdict {
    var patch = JSONPatch()
    try injection.writeIstioAnnotations(probePort: port, to: &patch)
    return verdict(
      patch.isEmpty ? .allowed : AdmissionResponse(patch: patch.bytes), .reinvoked)
  }

  private static func probePort(_ arguments: [String]) -> Int? {
    guard let flag = arguments.firstIndex(of: "--probe-address"), flag + 1 < arguments.count,
      let text = arguments[flag + 1].split(separator: ":").last
    else { return nil }
    return Int(text)
  }
}

extension String {
  /// The string with `$$` unescaped to `$`, as the kubelet does for container arguments.
  fileprivate var replacingDoubleDollars: String {
    var text = ""
    var followsDollar = false
    for scalar in unicodeScalars {
      if scalar == "$", followsDollar {
        followsDollar = false
        continue
      }
      followsDollar = scalar == "$"
      text.unicodeScalars.append(scalar)
    }
    return text
  }
}
