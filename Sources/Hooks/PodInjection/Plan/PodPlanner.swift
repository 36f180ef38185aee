import GrantFile
import JSON
package import PodContract

/// Decides how a Pod is guarded: which containers are supervised, what they run, and how they wait.
package struct PodPlanner {
  /// The result of each look-up, by image. An image is missing if look-ups are off.
  package typealias ImageResults = [String: Result<ImageCommand, ImageLookupError>]
  /// Finds out what images run, given the names in the Pod's `imagePullSecrets`, and the architecture that it selects.
  package typealias LookUp =
    (_ images: Set<String>, _ pullSecrets: [String], _ architecture: String?) async -> ImageResults

  /// What the other Pods of its Deployment make of a new Pod.
  package enum Role: Sendable {
    case ordinary
    /// Another revision has a Pod with the key.
    case successor
    /// The same for a hot standby, whose revision has not been available as the holder. If it were Ready without
    /// having run, Kubernetes would end the Pods that work.
    case standbyOnTrial
    /// An older revision wants Pods without the key, and those leave room for this one.
    case adopter
    /// They leave none. See ``Placeholder``.
    case placeholder
  }

  /// A readiness probe's initial delay, in seconds, that is no longer than a usual start.
  private static let harmlessDelay = 5
  /// The patch grows with each container, and Kubernetes does not limit their number.
  private static let maximumContainers = 256

  private let identity: HookIdentity
  private let template: SidecarTemplate
  private let canLabelHolders: Bool
  private let pod: PodManifest
  private let annotations: PodAnnotations

  /// - Parameter canLabelHolders: Whether the controller runs, and so can set the `holder` label that
  ///   `standby: ready` needs.
  package init(
    identity: HookIdentity, template: SidecarTemplate, canLabelHolders: Bool, pod: PodManifest,
    annotations: PodAnnotations
  ) {
    self.identity = identity
    self.template = template
    self.canLabelHolders = canLabelHolders
    self.pod = pod
    self.annotations = annotations
  }

  /// Plans the Pod.
  ///
  /// - Parameters:
  ///   - role: The Pod's part in a rollout.
  ///   - pinned: What the Pod must run in place of its tags.
  ///   - lookUp: Called at most once, and only for containers whose command is in neither the Pod nor
  ///     its annotations.
  /// - Throws: ``PodRefusal`` if the Pod cannot be supervised, or `JSONError` if a field appears
  ///   twice.
  package func plan(as role: Role = .ordinary, pinned: PinnedImages? = nil, lookUp: LookUp)
    async throws -> PodPlan
  {
    if try pod.spec?.field("os", "name")?.string == "windows" {
      throw PodRefusal(.windows, "windows pods are not supported")
    }
    guard pod.containers.count <= Self.maximumContainers else {
      throw PodRefusal(
        .cannotFence,
        "the Pod has \(pod.containers.count) containers, but a guarded Pod can have at most "
          + "\(Self.maximumContainers), including injected ones")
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
    var plan = PodPlan(containers: try unsupervisedContainers(), standby: annotations.standby)
    plan.isInitOnly = annotations.isInitOnly
    try selectContainers(&plan)
    if plan.standby == .ready { try checkReadyStandby(plan) }
    if role == .standbyOnTrial {
      // Its supervisors must not pass its readiness probes while they wait.
      plan = PodPlan(containers: try unsupervisedContainers(), standby: .unready, isOnTrial: true)
      try selectContainers(&plan)
    }
    pinned?.apply(to: &plan.containers)
    plan.helperContainers = try ContainerRoles.helpers(
      among: plan.containers.filter(\.isSupervised).map(\.container), in: pod)
    if template.usesNativeSidecar {
      plan.startupGate = try startupGate(plan)
      // A native sidecar gets SIGTERM only after the other containers have stopped.
      plan.hasUnguardedContainers = try plan.containers.contains(where: outlastsApplication)
      plan.announcesTermination =
        plan.hasUnguardedContainers
        || plan.containers.contains { $0.probes?.hasUnwrappedPreStop == true }
    } else {
      try checkOrdinarySidecar(plan)
      plan.warnings += try postStartWarnings(plan)
    }
    try await resolveCommands(&plan, lookUp: lookUp)
    if role == .placeholder { return try await placeholder(for: plan) }
    orderSidecars(&plan)
    if plan.isInitOnly {
      planInitSequence(&plan)
    } else if identity.isLock {
      let guarded = plan.containers.filter(\.isSupervised).map(\.container)
      plan.keptData = try KeptData(of: pod, guarded: guarded)
      plan.warnings += try earlyDataWarnings(guarded: guarded)
    }
    try planRollout(&plan, as: role)
    plan.downtimeWarnings = try delayWarnings(plan)
    plan.warnings +=
      try staleDigestWarnings(plan) + capabilityWarnings(plan) + firstProcessWarnings(plan)
    try planDNS(&plan)
    try fitNamespace(&plan)
    return plan
  }

  private func unsupervisedContainers() throws -> [ContainerPlan] {
    let text = try pod.annotations?.field(identity.resolvedCommandsAnnotation)?.string
    let records = text.flatMap { ImageCommands.parse($0, allowsImage: true) } ?? [:]
    let own =
      [identity.containerName, identity.installerName]
      + pod.prePullContainers(of: identity).map(\.name)
    return try pod.containers.filter { !own.contains($0.name) }.map {
      ContainerPlan(
        container: $0,
        command: try ContainerCommand(
          $0.node, program: identity.supervisorPath, record: records[$0.name]))
    }
  }

  // MARK: - Commands

  private func resolveCommands(_ plan: inout PodPlan, lookUp: LookUp) async throws {
    let unknown = try await CommandResolver(annotated: annotations.imageCommands, pod: pod)
      .resolve(&plan.containers, lookUp: lookUp)
    if let first = unknown.first(where: { !$0.isTemporary }) ?? unknown.first {
      let separator = first.isTemporary ? " for now: wait, or" : ":"
      let names = unknown.map(\.name)
      let problem =
        "the command of \(Self.list(names)) is unknown\(separator) set command, or an annotation "
        + "(container \(first.name): \(first.reason))"
      let advice = CommandAdvice(
        annotation: identity.imageCommandsAnnotation, annotated: annotations.imageCommands,
        containers: plan.containers.filter { names.contains($0.container.name) })
      throw PodRefusal(
        .cannotFence, ([problem] + advice.lines).joined(separator: "\n"),
        isTemporary: first.isTemporary)
    }
    for container in plan.containers where container.isSupervised {
      let name = container.container.name
      guard container.command.program != nil else {
        throw PodRefusal(
          .cannotFence,
          "container \(name) has nothing to run: it has no ENTRYPOINT or CMD; set command")
      }
    }
    if try !pod.sharesProcessNamespace() { try planInitSystems(&plan) }
  }

  /// Gives s6-overlay a PID namespace. systemd also needs the container's cgroup and `/proc` for itself.
  private func planInitSystems(_ plan: inout PodPlan) throws {
    for (index, entry) in plan.containers.enumerated() where entry.isSupervised {
      guard let system = entry.command.initSystem else { continue }
      let problem = "container \(entry.container.name) runs \(system), which must be PID 1"
      let otherwise = "write /.\(system) if that is not an init system"
      guard system == "/init" else {
        throw PodRefusal(
          .cannotFence, "\(problem): set command to the application itself, or \(otherwise)")
      }
      let namespace = try PIDNamespace(for: entry.container, in: pod)
      if let obstacle = namespace.obstacle {
        throw PodRefusal(
          .cannotFence,
          "\(problem) and so gets a user namespace, but \(obstacle) add the capability SYS_ADMIN; "
            + "or set command, and \(otherwise)")
      }
      plan.containers[index].needsPIDNamespace = true
      if namespace.losesLowPorts { plan.opensLowPorts = true }
    }
  }

  /// Returns a warning for each digest that the registry could not confirm.
  private func staleDigestWarnings(_ plan: PodPlan) -> [String] {
    plan.containers.compactMap { entry in
      entry.command.source?.staleReason.map {
        "container \(entry.container.name) uses the last known digest of its image, which may be "
          + "outdated: \($0)"
      }
    }
  }

  // MARK: - Containers

  /// Whether a container comes before this hook's sidecar. A single existing sidecar in the right
  /// list keeps its place.
  private func precedesSidecar(_ container: PodManifest.Container) -> Bool {
    guard container.list == template.list else { return container.list == .initContainers }
    let existing = pod.containers(named: identity.containerName)
    if existing.map(\.list) == [template.list] { return container.index < existing[0].index }
    return !template.usesNativeSidecar || template.position == .last
  }

  /// Whether the kubelet waits for an unguarded container to end before it stops this hook's native sidecar.
  private func outlastsApplication(_ entry: ContainerPlan) throws -> Bool {
    let container = entry.container
    guard !entry.isSupervised, !container.isHookSidecar, !precedesSidecar(container) else {
      return false
    }
    return try !container.isHookHelper()
  }

  /// Marks the containers that the supervisor guards.
  private func selectContainers(_ plan: inout PodPlan) throws {
    var early: [String] = []
    for (index, container) in plan.containers.map(\.container).enumerated() {
      if try container.isExempt(by: annotations.unguardedContainers) { continue }
      // An ordinary sidecar follows all init containers, but only `last` asks for that.
      let mayRunEarly = template.usesNativeSidecar || template.position == .last
      if container.list == .initContainers, mayRunEarly, precedesSidecar(container) {
        early.append(container.name)
      } else {
        plan.containers[index].probes = try ContainerProbes(container)
        plan.containers[index].restarts = try pod.restartsForSupervisor(container)
      }
    }
    guard plan.containers.contains(where: \.isSupervised) else {
      let hasOwnContainer = plan.containers.map(\.container).contains {
        annotations.unguardedContainers.contains($0.name) && !InjectedContainers.contains($0.name)
      }
      let advice =
        hasOwnContainer
        ? "remove a container from \(identity.unguardedContainersAnnotation)"
        : "the Pod has only injected containers; add an application container, or remove the "
          + "annotation \(identity.guardAnnotation)"
      throw PodRefusal(.cannotFence, "no container is guarded: \(advice)")
    }
    try plan.assignNetworkProbes(of: pod)
    // These can be an injector's too, in a copy of a Pod or after `istioctl kube-inject`.
    let namesakes = pod.containers.map(\.name).filter {
      InjectedContainers.contains($0) && pod.isFromClient($0) == true
        && !annotations.unguardedContainers.contains($0)
    }
    for (reason, names) in [
      ("the sidecar starts later", early), ("the name is that of an injected container", namesakes),
    ] where !names.isEmpty {
      plan.warnings.append(
        "not guarded, because \(reason): \(Self.list(names)); "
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

  /// Makes each hook's sidecar a prerequisite of those that start after it.
  ///
  /// A key that is held only for init containers is no prerequisite, and comes after those that are kept. Two such
  /// keys are requested in the order of their supervisors.
  private func orderSidecars(_ plan: inout PodPlan) {
    for (index, container) in plan.containers.map(\.container).enumerated()
    where container.isHookSidecar {
      let isInitOnly = container.settings?.isInitOnly == true
      if isInitOnly, plan.isInitOnly { continue }
      if plan.isInitOnly || !isInitOnly && precedesSidecar(container) {
        plan.prerequisites.append(container.name)
      } else {
        plan.containers[index].isDependentSidecar = true
      }
    }
  }

  /// Lets the sidecar keep the key from one guarded init container to the next. Their supervisors need a volume
  /// that they can write for that, but record no run in it.
  private func planInitSequence(_ plan: inout PodPlan) {
    let guarded = plan.containers.indices.filter { plan.containers[$0].isSupervised }
    guard guarded.count > 1 else { return }
    plan.keptData = .untilReboot
    for index in guarded {
      plan.containers[index].initPosition = index == guarded.last ? .last : .followed
    }
  }

  // MARK: - Waiting

  /// A startup probe on the sidecar delays every start, so only Pods that need it get one.
  private func startupGate(_ plan: PodPlan) throws -> PodPlan.StartupGate {
    guard plan.standby == .unready else { return .never }
    let sensitive = plan.containers.filter { $0.probes?.needsStartupGate == true }
    // A container that is never restarted cannot make up for a wait, even if its claim expired.
    if sensitive.contains(where: { !$0.restarts }) { return .always }
    return sensitive.isEmpty ? .never : .whenWaiting
  }

  /// Refuses a Pod that could not become Ready while it waits.
  private func checkReadyStandby(_ plan: PodPlan) throws {
    func refusal(_ text: String) -> PodRefusal {
      PodRefusal(.invalidStandby, "standby: ready \(text)")
    }
    guard canLabelHolders else {
      throw refusal("needs a webhook with --enable-controller and API access, to label the holder")
    }
    for container in plan.containers.filter(\.isSupervised).map(\.container) {
      let name = container.name
      if try container.runsToCompletion() {
        throw refusal(
          "cannot wait for init container \(name): move its work into the application, or, if "
            + "it reads nothing that the holder changes, name it in "
            + identity.unguardedContainersAnnotation)
      }
      if try !pod.restartsForSupervisor(container) {
        throw refusal("needs restartPolicy Always or OnFailure, but container \(name) has Never")
      }
    }
    if let problem = unansweredRequest(plan) { throw refusal(problem) }
  }

  /// Refuses a Pod that needs a native sidecar: one that starts before the other containers, can
  /// hold them back, and does not keep the Pod from completing.
  private func checkOrdinarySidecar(_ plan: PodPlan) throws {
    func refusal(_ text: String) -> PodRefusal {
      PodRefusal(
        .cannotFence,
        "without native sidecars, \(text). Alternatively, run the webhook with "
          + "--enable-sidecar-containers=true")
    }
    let restartPolicy = try pod.restartPolicy()
    guard restartPolicy == "Always" else {
      throw refusal(
        "a Pod with restartPolicy \(restartPolicy) could never complete: set restartPolicy: Always")
    }
    let initContainers = plan.containers.filter(\.isSupervised).map(\.container)
      .filter { $0.list == .initContainers }
    guard initContainers.isEmpty else {
      throw refusal(
        "init \(Self.list(initContainers.map(\.name))) cannot be guarded, because the sidecar "
          + "starts later: use the annotation \(identity.unguardedContainersAnnotation)")
    }
    if annotations.policy == .wait, let problem = unansweredRequest(plan) {
      throw refusal("a Pod with policy: wait \(problem)")
    }
    // Other containers make up for a wait with a restart.
    if try startupGate(plan) == .always {
      throw refusal(
        "a container with restartPolicy Never would use up its probes or postStart hook while it "
          + "waits for the sidecar: remove its restartPolicy")
    }
  }

  /// Describes the first probe or hook that must succeed while the Pod waits, but would not.
  private func unansweredRequest(_ plan: PodPlan) -> String? {
    for entry in plan.containers {
      guard let probes = entry.probes else { continue }
      if let first = probes.unserved.first(where: {
        plan.standby == .ready || !$0.probe.isReadiness
      }) {
        return
          "cannot respond to the \(first.probe.kind) of container \(first.probe.container): it "
          + first.advice
      }
      if probes.hasHTTPPostStart {
        return "cannot respond to the httpGet postStart hook of container "
          + "\(entry.container.name): use exec"
      }
    }
    return nil
  }

  // MARK: - Rollouts

  /// Plans a Pod without an application, now that the one with it is known to be admissible.
  private func placeholder(for real: PodPlan) async throws -> PodPlan {
    // The owner's unguarded containers may depend on the others. Without a supervisor, they could not pause.
    var annotations = annotations
    for container in real.containers.map(\.container)
    where pod.isFromClient(container.name) != false {
      let followsSidecar = template.usesNativeSidecar && !precedesSidecar(container)
      if followsSidecar || container.list == .containers {
        annotations.unguardedContainers.remove(container.name)
      }
    }
    let added = self.annotations.unguardedContainers.subtracting(annotations.unguardedContainers)
    let supervised = real.containers.filter { $0.isSupervised || added.contains($0.container.name) }
    let placeholder = try Placeholder(of: pod, emptying: supervised, identity)
    var plan = try await PodPlanner(
      identity: identity, template: template, canLabelHolders: canLabelHolders,
      pod: placeholder.manifest, annotations: annotations
    ).plan(as: .adopter) { _, _, _ in [:] }
    plan.placeholder = placeholder
    return plan
  }

  private func planRollout(_ plan: inout PodPlan, as role: Role) throws {
    let obstacle = waitingObstacle(plan)
    plan.rolloutObstacle = try obstacle ?? (pod.usesHostPort() ? "has a hostPort" : nil)
    plan.awaitsStore = role == .adopter && plan.standby == .ready
    let mayWait = obstacle == nil || annotations.policy == .wait || role == .adopter
    plan.isSuccessor = role != .ordinary && mayWait && plan.standby == .unready
    guard plan.isSuccessor else {
      // A standby's supervisor would be Ready for a moment before it finds that its node allows no namespace.
      if role != .ordinary, template.usesNativeSidecar, plan.needsPIDNamespace {
        try planPrePullContainers(&plan)
      }
      return
    }
    plan.awaitedContainers = try plan.containers.filter(\.isSupervised).map(\.container)
      .filter { try $0.list == .containers && $0.node.field("readinessProbe") == nil }.map(\.name)
    if template.usesNativeSidecar { try planPrePullContainers(&plan) }
  }

  private func waitingObstacle(_ plan: PodPlan) -> String? {
    if annotations.forbidsWaiting { return "has policy: deny" }
    if !canLabelHolders { return "needs a webhook with --enable-controller" }
    if !template.usesNativeSidecar, unansweredRequest(plan) != nil {
      return "needs a native sidecar for its probes or hooks"
    }
    return nil
  }

  /// The kubelet pulls an image only when it reaches its container. If the wait for the key would keep it
  /// from some containers, image pre-pull containers ahead of the sidecar take their place.
  private func planPrePullContainers(_ plan: inout PodPlan) throws {
    let earlier = plan.containers.map(\.container).filter(precedesSidecar)
    plan.earlierInitCount = earlier.count
    if earlier.contains(where: { HookIdentity.isPrePullName($0.name) }) { return }
    let later = try plan.containers.filter {
      try !precedesSidecar($0.container) && !$0.container.isHookSidecar
        && !$0.container.isHookHelper() && !InjectedContainers.contains($0.container.name)
    }
    // The kubelet also waits for an unguarded container's hook, which may wait for the application.
    if plan.isSuccessor, !plan.isInitOnly, plan.startupGate == .never,
      try later.contains(where: { try $0.container.node.field("lifecycle", "postStart") != nil })
    {
      plan.startupGate = .whenWaiting
    }
    if plan.startupGate != .never
      || later.contains(where: { $0.isSupervised && $0.container.list == .initContainers })
    {
      plan.prepared = later
    } else {
      // Only a try shows whether the node allows the namespace.
      plan.prepared = later.filter(\.needsPIDNamespace)
    }
  }

  // MARK: - Warnings

  /// The old Pod has ended when the new application starts, so nothing serves until its probes have passed.
  private func delayWarnings(_ plan: PodPlan) throws -> [String] {
    var warnings: [String] = []
    for container in plan.containers.filter(\.isSupervised).map(\.container) {
      for probe in ["startupProbe", "readinessProbe"] {
        let delay = try container.node.field(probe, "initialDelaySeconds")?.integer ?? 0
        guard delay > Self.harmlessDelay else { continue }
        warnings.append(
          "the \(probe) of container \(container.name) has initialDelaySeconds: \(delay), which will "
            + "be downtime in each release: use a startup probe with a short period and no delay")
      }
    }
    return Array(warnings.prefix(3))
  }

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
        + "net.ipv4.ip_unprivileged_port_start"
    ]
  }

  /// The kubelet starts ordinary containers in order, and waits for each postStart hook. Supervisors
  /// skip their hooks while they wait, but an unguarded hook can hold back the sidecar forever.
  private func postStartWarnings(_ plan: PodPlan) throws -> [String] {
    let later = plan.containers.drop { !$0.isSupervised }.filter { !$0.isSupervised }
    let names = try later.map(\.container).filter {
      try !InjectedContainers.contains($0.name) && precedesSidecar($0)
        && $0.node.field("lifecycle", "postStart")?.isObject == true
    }.map(\.name)
    guard !names.isEmpty else { return [] }
    return [
      "the sidecar starts after the postStart hook of the unguarded \(Self.list(names)): "
        + "if that hook waits for a guarded container, the Pod never starts"
    ]
  }

  /// An init container that the owner has exempted runs while another Pod may still have the lock.
  private func earlyDataWarnings(guarded: [PodManifest.Container]) throws -> [String] {
    let volumes = try KeptData.volumes(of: guarded, in: pod)
    let names = try pod.containers.filter { container in
      try annotations.unguardedContainers.contains(container.name) && container.runsToCompletion()
        && KeptData.volumes(of: [container], in: pod).keys.contains { volumes[$0] != nil }
    }.map(\.name)
    guard !names.isEmpty else { return [] }
    return [
      "the unguarded init \(Self.list(names)) can fill a volume long before the Pod has the lock: "
        + "restore data in a guarded container, or newer data is lost"
    ]
  }

  private func firstProcessWarnings(_ plan: PodPlan) throws -> [String] {
    guard try !pod.sharesProcessNamespace() else { return [] }
    let names = try plan.containers.filter { try $0.isSupervised && FirstProcess.isUsed(by: $0) }
      .map(\.container.name)
    guard !names.isEmpty else { return [] }
    return [
      "a command or probe of \(Self.list(names)) takes PID 1 for the application, but that is the "
        + "supervisor: use pgrep"
    ]
  }

  // MARK: - The namespace's policies

  /// Gives the sidecar resources and a user that the Pod's namespace accepts.
  private func fitNamespace(_ plan: inout PodPlan) throws {
    let allowsReplicas = annotations.length > 1 || annotations.standby == .ready || plan.isInitOnly
    plan.resources = try SidecarResources(
      template, pod: pod, containers: plan.containers.map(\.container),
      isScalable: allowsReplicas && pod.restartPolicy() == "Always")
    plan.warnings += plan.resources.warnings
    let application = plan.containers.first { $0.isSupervised && $0.container.list == .containers }
    plan.security = try SidecarSecurity(pod: pod, application: application?.container)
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
