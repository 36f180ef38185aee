import Coordination
import JSON

/// Decides how a Pod is guarded: its fence, which containers are supervised, and what they run. It
/// does not use the store.
struct PodPlanner {
  let admission: PodAdmission
  let pod: PodManifest
  let annotations: PodAnnotations
  let namespace: String
  /// The deadline of the whole admission.
  let deadline: Duration

  /// The part of the admission's time that image look-ups leave for the store.
  static let storeReserve = Duration.milliseconds(1500)
  /// Service mesh containers, which are never supervised. The sidecar may need them to reach the
  /// store.
  private static let meshContainers: Set = [
    "istio-proxy", "istio-init", "istio-validation", "linkerd-proxy", "linkerd-init",
  ]

  private var identity: HookIdentity { admission.identity }
  private var template: SidecarTemplate { admission.template }
  private var sidecarIndex: Int {
    pod.sidecarIndex(named: identity.containerName, position: template.position)
  }

  /// Why a Pod cannot use the supervisor.
  private struct Obstacle {
    let problem: String
    let advice: String
    var detail: String?
  }

  /// - Throws: `PodRefusal`, or `JSONError` if a field appears twice.
  func plan() async throws -> PodPlan {
    if try pod.spec?.field("os", "name")?.string == "windows" {
      throw PodRefusal(.windows, "windows pods are not supported")
    }
    // A controller that selects this label would replace each Pod that loses it, without end. Copies
    // of admitted Pods only have it removed.
    if try pod.labels?.field(identity.holderLabel) != nil,
      try pod.labels?.field(identity.managedLabel) == nil
    {
      throw PodRefusal(
        .invalidStandby,
        "only the webhook may set the label \(identity.holderLabel): use it only in a Service's "
          + "selector")
    }
    var plan = PodPlan(
      fence: template.effectiveFence, containers: try unsupervisedContainers(),
      standby: annotations.standby)
    if plan.fence == .supervisor {
      var supervised = plan
      if let obstacle = try await supervise(&supervised) {
        try fallBack(&plan, because: obstacle)
      } else {
        plan = supervised
        orderSidecars(&plan)
        plan.startupGate = try startupGate(plan)
        plan.warnings += try capabilityWarnings(plan) + completionWarnings(plan)
      }
    }
    if plan.standby == .ready { try checkReadyStandby(plan) }
    try planDNS(&plan)
    plan.warnings += admission.claims.annotationRules.warnings(for: annotations)
    return plan
  }

  private func unsupervisedContainers() throws -> [ContainerPlan] {
    let text = try pod.annotations?.field(identity.resolvedCommandsAnnotation)?.string
    let records = text.flatMap { ImageCommands.parse($0, allowsImage: true) } ?? [:]
    let (sidecar, program) = (identity.containerName, identity.supervisorPath)
    return try pod.containers.filter { $0.name != sidecar }.map {
      ContainerPlan(
        container: $0,
        command: try ContainerCommand($0.node, program: program, record: records[$0.name]))
    }
  }

  // MARK: - Supervisor

  private func supervise(_ plan: inout PodPlan) async throws -> Obstacle? {
    if annotations.asksForRestartAll {
      return Obstacle(
        problem: "the Pod requests fence restart-all",
        advice: "remove the annotation \(identity.fenceAnnotation)")
    }
    try selectContainers(&plan)
    let resolver = CommandResolver(
      images: admission.images, annotated: annotations.imageCommands, pod: pod,
      namespace: namespace, time: admission.time, deadline: deadline - Self.storeReserve)
    let unknown = try await resolver.resolve(&plan.containers)
    if let first = unknown.first(where: { !$0.isTimeout }) ?? unknown.first {
      let obstacle = Obstacle(
        problem: "the command of \(Self.list(unknown.map(\.name))) is unknown",
        advice: "set command, or the annotation \(identity.imageCommandsAnnotation)",
        detail: "container \(first.name): \(first.reason)")
      guard first.isTimeout else { return obstacle }
      // A slow registry must not decide the fence for the Pod's whole life.
      throw PodRefusal(
        .cannotFence, "\(obstacle.problem) for now: retry, or \(obstacle.advice) (\(first.reason))",
        isTemporary: true)
    }
    for container in plan.containers where container.isSupervised {
      let name = container.container.name
      guard let program = container.command.program else {
        throw PodRefusal(
          .cannotFence,
          "container \(name) has nothing to run: it has no ENTRYPOINT or CMD; set command")
      }
      if container.command.isInitSystem, try !pod.sharesProcessNamespace() {
        return Obstacle(
          problem: "container \(name) runs \(program), which must be PID 1",
          advice: "set command to the application itself, or to /.\(program) if that is not an "
            + "init system")
      }
    }
    plan.warnings += try checkStaleDigests(plan)
    return nil
  }

  /// Returns a warning for each digest that the registry could not confirm.
  private func checkStaleDigests(_ plan: PodPlan) throws -> [String] {
    try plan.containers.compactMap { entry in
      guard let reason = entry.command.source?.staleReason else { return nil }
      let name = entry.container.name
      guard try entry.container.node.field("imagePullPolicy")?.string != "Always" else {
        throw PodRefusal(
          .cannotFence,
          "container \(name) has imagePullPolicy Always, but its registry is unavailable: retry, "
            + "or use IfNotPresent to run the last known digest (\(reason))", isTemporary: true)
      }
      return "container \(name) uses the last known digest of its image, which may be outdated: "
        + reason
    }
  }

  /// Marks the containers that the supervisor guards.
  private func selectContainers(_ plan: inout PodPlan) throws {
    let sidecarIndex = sidecarIndex
    var early: [String] = []
    for (index, container) in plan.containers.map(\.container).enumerated() {
      if annotations.unguardedContainers.contains(container.name)
        || Self.meshContainers.contains(container.name) || container.isHookSidecar
      {
        continue
      }
      if container.list == .initContainers, container.index < sidecarIndex {
        early.append(container.name)
      } else {
        plan.containers[index].probes = try ContainerProbes(container)
      }
    }
    guard plan.containers.contains(where: \.isSupervised) else {
      let hasOwnContainer = plan.containers.map(\.container).contains {
        annotations.unguardedContainers.contains($0.name) && !Self.meshContainers.contains($0.name)
      }
      let advice =
        hasOwnContainer
        ? "remove a container from \(identity.unguardedContainersAnnotation)"
        : "the Pod has only service mesh containers; add an application container, or remove the "
          + "annotation \(identity.guardAnnotation)"
      throw PodRefusal(.cannotFence, "no container is guarded: \(advice)")
    }
    try plan.assignNetworkProbes(of: pod)
    if !early.isEmpty {
      plan.warnings.append(
        "not guarded, because the sidecar starts later: \(Self.list(early)); "
          + "to accept this, use the annotation unguarded-containers")
    }
    for (annotation, names) in [
      ("unguarded-containers", annotations.unguardedContainers),
      ("image-commands", Set(annotations.imageCommands.keys)),
    ] where !names.isEmpty {
      let missing = names.subtracting(pod.containers.map(\.name)).sorted()
      if missing.isEmpty { continue }
      let verb = missing.count == 1 ? "is" : "are"
      plan.warnings.append(
        "\(annotation) names \(Self.list(missing)), which \(verb) not in the Pod")
    }
  }

  private func fallBack(_ plan: inout PodPlan, because obstacle: Obstacle) throws {
    let explanation =
      "\(obstacle.problem): \(obstacle.advice)" + (obstacle.detail.map { " (\($0))" } ?? "")
    if plan.standby == .ready {
      throw PodRefusal(.invalidStandby, "standby: ready needs the supervisor, but \(explanation)")
    }
    guard template.isFenceAutomatic else {
      throw PodRefusal(
        .cannotFence, "\(explanation). The webhook's --fence supervisor allows no fallback")
    }
    guard admission.fenceDetector?.supportsRestartAll == true else {
      throw PodRefusal(
        .cannotFence,
        "\(explanation). The fallback, restart-all, needs an API server that is known to be "
          + "Kubernetes \(FenceDetector.restartAllVersion) or later")
    }
    plan.fence = .restartAll
    plan.isFallback = true
    plan.warnings.append(
      "using fence restart-all, so an extra Pod can run if the kubelet is busy or down; "
        + "\(obstacle.problem): \(obstacle.advice)")
    if let detail = obstacle.detail { plan.warnings.append(detail) }
  }

  /// Makes each supervising sidecar a prerequisite of those that start after it.
  private func orderSidecars(_ plan: inout PodPlan) {
    for (index, container) in plan.containers.map(\.container).enumerated()
    where container.isSupervisingSidecar {
      if container.index < sidecarIndex {
        plan.prerequisites.append(container.name)
      } else {
        plan.containers[index].isDependentSidecar = true
      }
    }
  }

  /// A startup probe on the sidecar delays every start, so only Pods that need it get one.
  private func startupGate(_ plan: PodPlan) throws -> PodPlan.StartupGate {
    guard plan.standby == .unready else { return .never }
    let sensitive = plan.containers.filter { $0.probes?.needsStartupGate == true }
    // A container that is never restarted cannot make up for a wait, even if its claim expired.
    if try sensitive.contains(where: { try pod.restartPolicy(of: $0.container) == "Never" }) {
      return .always
    }
    // Sidecars must acquire in order, and one with another fence has no prerequisites.
    let precedesAnotherHook = plan.containers.map(\.container).contains {
      $0.isHookSidecar && !$0.isSupervisingSidecar
        && ($0.list == .containers || $0.index >= sidecarIndex)
    }
    return sensitive.isEmpty && !precedesAnotherHook ? .never : .whenWaiting
  }

  /// Refuses a Pod that could not become Ready while it waits.
  private func checkReadyStandby(_ plan: PodPlan) throws {
    func refusal(_ text: String) -> PodRefusal {
      PodRefusal(.invalidStandby, "standby: ready \(text)")
    }
    guard plan.fence == .supervisor else {
      throw refusal("needs the supervisor, but the webhook's fence is \(plan.fence.rawValue)")
    }
    guard admission.canLabelHolders else {
      throw refusal("needs a webhook with --enable-reaper and API access, to label the holder")
    }
    for entry in plan.containers {
      guard let probes = entry.probes else { continue }
      let (container, name) = (entry.container, entry.container.name)
      if try container.runsToCompletion() {
        throw refusal(
          "cannot wait for init container \(name): move its work into the application, or name "
            + "it in \(identity.unguardedContainersAnnotation)")
      }
      if try pod.restartPolicy(of: container) == "Never" {
        throw refusal("needs restartPolicy Always or OnFailure, but container \(name) has Never")
      }
      if let first = probes.unserved.first {
        throw refusal(
          "cannot respond to the \(first.probe.kind) of container \(first.probe.container): it "
            + first.advice)
      }
      if probes.hasHTTPPostStart {
        throw refusal("cannot respond to the httpGet postStart hook of container \(name): use exec")
      }
    }
  }

  // MARK: - Warnings

  /// With `no_new_privs`, a program cannot gain capabilities that the supervisor does not have.
  private func capabilityWarnings(_ plan: PodPlan) throws -> [String] {
    let affected = try plan.containers.filter(\.isSupervised).map(\.container).filter {
      let context = try $0.node.field("securityContext")
      return try context?.field("allowPrivilegeEscalation")?.bool == false
        && context?.field("capabilities", "add")?.elements.isEmpty == false && pod.isNonRoot($0)
    }
    guard !affected.isEmpty else { return [] }
    return [
      "file capabilities (setcap) are lost under the supervisor in "
        + "\(Self.list(affected.map(\.name))): for low ports set the sysctl "
        + "net.ipv4.ip_unprivileged_port_start, or use the annotation fence: restart-all"
    ]
  }

  /// The sidecar runs until all regular containers have ended.
  private func completionWarnings(_ plan: PodPlan) throws -> [String] {
    guard try pod.spec?.field("restartPolicy")?.string ?? "Always" != "Always" else { return [] }
    let names = plan.containers.filter { !$0.isSupervised }.map(\.container)
      .filter { $0.list == .containers && !$0.isHookSidecar }.map(\.name)
    guard !names.isEmpty else { return [] }
    return [
      "the Pod keeps its lock or permit until the unguarded \(Self.list(names)) "
        + "\(names.count == 1 ? "exits" : "exit"): use a native sidecar "
        + "(an init container with restartPolicy: Always)"
    ]
  }

  // MARK: - DNS

  /// Lets the sidecar resolve the store's name in a Pod that does not use cluster DNS.
  private func planDNS(_ plan: inout PodPlan) throws {
    guard try !pod.usesClusterDNS() else { return }
    plan.resolverConfiguration = template.resolverConfiguration
    guard plan.resolverConfiguration == nil, template.storeHasHostNames else { return }
    let policy = pod.isHostNetwork ? "ClusterFirstWithHostNet" : "ClusterFirst"
    plan.warnings.append(
      "without cluster DNS the sidecar may not resolve the store's name: set dnsPolicy: \(policy)")
  }

  /// Names a few containers, so that a message stays short.
  private static func list(_ names: [String]) -> String {
    let shown = names.prefix(3)
    let more = names.count > shown.count ? " and \(names.count - shown.count) more" : ""
    return (names.count == 1 ? "container " : "containers ") + shown.joined(separator: ", ") + more
  }
}
