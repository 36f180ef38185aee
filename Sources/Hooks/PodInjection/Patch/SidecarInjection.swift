package import JSON
package import PodContract
import ServiceKit

/// Computes the minimal JSON Patch that injects the sidecar, which holds the Pod's lock or
/// semaphore permit, and the supervisors, which stop the application if that is lost.
///
/// ```swift
/// let plan = try await PodPlanner(…).plan(lookUp: …)
/// let patch = try SidecarInjection(identity: identity, template: template, pod: pod, plan: plan)
///   .inject(grant)
/// ```
package struct SidecarInjection {
  /// The lock or permit that the sidecar will hold.
  package struct Grant {
    let key: NamespacedKey
    let token: Token
    let terms: SidecarSettings.Terms
    let hasClaim: Bool
    let fencingToken: UInt64?

    /// - Parameters:
    ///   - hasClaim: Whether the webhook has acquired the lock or permit. Otherwise the sidecar
    ///     waits for it.
    ///   - fencingToken: Increases with each lock acquisition. `nil` for a permit, or if the Pod
    ///     must still wait.
    package init(
      key: NamespacedKey, token: Token, terms: SidecarSettings.Terms, hasClaim: Bool,
      fencingToken: UInt64?
    ) {
      self.key = key
      self.token = token
      self.terms = terms
      self.hasClaim = hasClaim
      self.fencingToken = fencingToken
    }
  }

  private let identity: HookIdentity
  private let template: SidecarTemplate
  private let pod: PodManifest
  private let plan: PodPlan

  /// - Parameter plan: What ``PodPlanner`` decided for the same identity, template and Pod.
  package init(identity: HookIdentity, template: SidecarTemplate, pod: PodManifest, plan: PodPlan) {
    self.identity = identity
    self.template = template
    self.pod = plan.placeholder?.manifest ?? pod
    self.plan = plan
  }

  /// The settings of this hook's sidecar, if the Pod already has exactly one. Anyone who can create
  /// a Pod may have written them.
  package var existingSettings: SidecarSettings? { existingSidecar?.settings }

  /// Whether this hook added the existing sidecar earlier in the same request. Otherwise it may be
  /// copied or forged.
  package var hasOwnSidecar: Bool { pod.hasInjectedSidecar(of: identity) }

  private var isSidecarFromClient: Bool? { pod.isFromClient(identity.containerName) }

  private var existingSidecar: PodManifest.Container? {
    let sidecars = pod.containers(named: identity.containerName)
    return sidecars.count == 1 ? sidecars[0] : nil
  }

  /// All containers except this hook's own.
  private var others: [PodManifest.Container] { plan.containers.map(\.container) }
  private var prePullContainers: [PodManifest.Container] { pod.prePullContainers(of: identity) }
  private var volumes: SidecarVolumes { SidecarVolumes(identity: identity) }

  /// Returns the patch that gives the Pod a new sidecar, in place of any that it has. It also takes
  /// the Pod out of the queue, and removes its condition.
  ///
  /// - Throws: If a field that is read appears twice.
  package func inject(_ grant: Grant) throws(JSONError) -> JSONPatch {
    var patch = JSONPatch()
    plan.placeholder?.write(to: &patch)
    try CopiedMarks(of: identity).removeState(from: pod, in: &patch)
    try writeSidecar(grant, to: &patch)
    return patch
  }

  private func writeSidecar(_ grant: Grant, to patch: inout JSONPatch) throws(JSONError) {
    let port = pod.isHostNetwork ? nil : try freePort(beside: others)
    let sidecar = try sidecar(grant, port: port)
    try writeAnnotation(
      identity.fencingTokenAnnotation, grant.fencingToken.map { String($0) }, to: &patch)
    try writeLabels(grant, to: &patch)
    // Patch the other containers first, because inserting the sidecar can shift their indexes.
    try writeSurroundings(probePort: port, to: &patch)
    try place(sidecar, in: &patch)
    try placePrePullContainers(before: sidecar, in: &patch)
    // The webhook entry `fail-closed` refuses a Pod whose sidecar is recorded as the client's.
    for record in try pod.requestRecords(ofContainer: identity.containerName) ?? [] {
      patch.remove(record)
    }
  }

  private func sidecar(_ grant: Grant, port: Int?) throws(JSONError) -> SidecarContainer {
    SidecarContainer(
      identity: identity, template: template, plan: plan, grant: grant,
      lockID: grant.token.publicID, port: port, gracePeriod: try gracePeriod(),
      isOfJob: try pod.owner()?.hasPrefix("Job/") == true)
  }

  /// Returns the patch for a Pod that this hook has just admitted and other webhooks have changed
  /// since. It is empty if their changes do not affect the plan.
  ///
  /// What they changed in the sidecar is kept. A sidecar that the client sent is replaced.
  ///
  /// - Parameter grant: What the existing sidecar was given.
  /// - Throws: If a field that is read appears twice.
  package func reinject(_ grant: Grant) throws(JSONError) -> JSONPatch {
    var patch = JSONPatch()
    plan.placeholder?.write(to: &patch)
    if !hasOwnSidecar { try CopiedMarks(of: identity).removeState(from: pod, in: &patch) }
    guard let existing = existingSidecar, isSidecarFromClient != true, fitsPlan(existing) else {
      try writeSidecar(grant, to: &patch)
      return patch
    }
    let port = existing.settings?.probeAddress?.port
    try writeLabels(grant, to: &patch)
    try writeSurroundings(probePort: port, to: &patch)
    for container in [existing] + pod.containers(named: identity.installerName) {
      try refit(container, in: &patch)
    }
    for prePull in prePullContainers { try refitResources(of: prePull, in: &patch) }
    try refitContainers(existing, in: &patch)
    let preStop = try existing.node.field("lifecycle", "preStop", "exec")?.strings("command") ?? []
    var stale = preStop.contains("terminating") == plan.announcesTermination ? [] : ["lifecycle"]
    if try !hasPlannedGate(existing, hasClaim: grant.hasClaim) { stale.append("startupProbe") }
    guard !stale.isEmpty else { return patch }
    var writer = JSONWriter()
    try sidecar(grant, port: port).write(to: &writer)
    let planned = try JSONValue(parsing: writer.bytes)
    for field in stale {
      if let value = planned[field] {
        patch.add(existing.pointer([field]), value.write)
      } else {
        patch.remove(existing.pointer([field]))
      }
    }
    return patch
  }

  /// Follows the containers and the volumes that other webhooks have added.
  private func refitContainers(_ sidecar: PodManifest.Container, in patch: inout JSONPatch)
    throws(JSONError)
  {
    if sidecar.settings?.hasUnguardedContainers == false, plan.hasUnguardedContainers {
      for word in SidecarSettings.unguardedContainersArguments {
        patch.add(sidecar.pointer(["args", "-"])) { $0.string(word) }
      }
    }
    let helpers = sidecar.settings?.helperContainers ?? plan.helperContainers
    for name in plan.helperContainers where !helpers.contains(name) {
      for word in SidecarSettings.arguments(forHelper: name) {
        patch.add(sidecar.pointer(["args", "-"])) { $0.string(word) }
      }
    }
    let mounts = try sidecar.node.field("volumeMounts")
    let index = mounts?.elements.firstIndex { (try? $0.field("name"))?.string == volumes.runsName }
    let isNeeded = plan.keptData != .none
    patch.edit(
      mounts, at: sidecar.pointer(["volumeMounts"]),
      removing: isNeeded ? [] : index.map { [$0] } ?? [],
      appending: isNeeded && index == nil ? [volumes.runsMount] : [])
  }

  /// Follows the resources and the user that other webhooks have given to the application, and a mesh's proxy.
  private func refit(_ own: PodManifest.Container, in patch: inout JSONPatch) throws(JSONError) {
    try refitResources(of: own, in: &patch)
    guard let context = try own.node.field("securityContext") else { return }
    for (name, id) in try plan.security.changes(to: context) {
      patch.add(own.pointer(["securityContext", name]), JSONValue.number(String(id)).write)
    }
  }

  private func refitResources(
    of own: PodManifest.Container, in patch: inout JSONPatch
  ) throws(JSONError) {
    guard try !plan.resources.accepts(own) else { return }
    patch.add(own.pointer(["resources"])) { $0.object(plan.resources.write) }
  }

  /// Whether an existing sidecar has the place, the init containers and the prerequisites that the
  /// plan requires.
  private func fitsPlan(_ sidecar: PodManifest.Container) -> Bool {
    let installers = pod.containers(named: identity.installerName).map(\.list)
    let prerequisites = sidecar.settings?.prerequisiteDirectories ?? []
    let needsInstaller = !template.usesNativeSidecar || !plan.prepared.isEmpty
    return sidecar.list == template.list && sidecar.settings?.isInitOnly == plan.isInitOnly
      && installers == (needsInstaller ? [.initContainers] : [])
      && prePullContainers.map { try? $0.node.field("image")?.string }
        == plan.prepared.map(\.command.image)
      && Set(prerequisites) == Set(plan.prerequisiteDirectories)
      && Set(sidecar.settings?.helperContainers ?? []).isSubset(of: plan.helperContainers)
  }

  /// Whether an existing sidecar has a startup probe just if the plan requires one, and it can pass.
  ///
  /// A service mesh redirects probes to its proxy. A proxy that comes after the sidecar starts only
  /// once that probe has passed.
  private func hasPlannedGate(
    _ sidecar: PodManifest.Container, hasClaim: Bool
  ) throws(JSONError) -> Bool {
    let isPlanned = plan.hasStartupGate(hasClaim: hasClaim)
    guard let gate = try sidecar.node.field("startupProbe") else { return !isPlanned }
    let isDirect =
      try gate.field("httpGet", "port")?.integer == sidecar.settings?.probeAddress?.port
    let earlier = pod.containers.prefix { $0.name != sidecar.name }.map(\.name)
    return isPlanned && (isDirect || ServiceMesh.all.contains { earlier.contains($0.proxy) })
  }

  /// Writes the changes that do not depend on the token: the supervisors, the volumes and their
  /// annotations. Writes nothing if the Pod already has them.
  private func writeSurroundings(probePort: Int?, to patch: inout JSONPatch) throws(JSONError) {
    let outerPrograms = Set(
      others.filter { $0.isHookSidecar && $0.name < identity.containerName }
        .map { HookIdentity.supervisorPath(ofSidecar: $0.name) })
    var resolved: [(name: String, command: ImageCommand)] = []
    for container in plan.containers {
      try ContainerPatch(
        identity: identity, plan: container, standby: plan.standby,
        recordsRuns: plan.keptData != .none, outerPrograms: outerPrograms
      ).write(to: &patch)
      if container.isSupervised, let source = container.command.source {
        resolved.append((container.container.name, source))
      }
    }
    try writeAnnotation(
      identity.resolvedCommandsAnnotation, resolved.isEmpty ? nil : ImageCommands.encode(resolved),
      to: &patch)
    try writeAnnotation(
      identity.placeholderAnnotation, plan.placeholder == nil ? nil : "true", to: &patch)
    try writeAnnotation(identity.onTrialAnnotation, plan.isOnTrial ? "true" : nil, to: &patch)
    try writeAnnotation(identity.resolverAnnotation, plan.resolverConfiguration, to: &patch)
    if let probePort { try MeshBypass(pod: pod, port: probePort).write(to: &patch) }
    let proxies = ServiceMesh.all.filter { $0.includes(pod) }.map(\.proxy).joined(separator: ",")
    try writeAnnotation(
      identity.bypassedProxiesAnnotation, proxies.isEmpty ? nil : proxies, to: &patch)
    try writeVolumes(to: &patch)
    if plan.keptData == .onDisk {
      // The cluster autoscaler keeps a node for each `emptyDir` on disk that this annotation does not name.
      let annotation = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"
      try add([volumes.runsName], toAnnotation: annotation, in: &patch)
    }
    // They have a token for the store, and grants that a restored Pod does not hold.
    let emptyDirs = requiredVolumes.filter { $0["emptyDir"] != nil }.compactMap {
      $0["name"]?.string
    }
    try add(emptyDirs, toAnnotation: Velero.excludesAnnotation, in: &patch)
    if plan.opensLowPorts { try PIDNamespace.openLowPorts(of: pod, in: &patch) }
    plan.resources.writePodLevel(to: &patch)
    // A copy of the holder must not receive its traffic.
    if try pod.labels?.field(identity.holderLabel) != nil {
      patch.remove(JSONPointer("metadata", "labels", identity.holderLabel))
    }
  }

  /// Adds the names that an annotation's comma-separated list lacks.
  private func add(_ names: [String], toAnnotation annotation: String, in patch: inout JSONPatch)
    throws(JSONError)
  {
    let text = try pod.annotations?.field(annotation)?.string ?? ""
    let listed = text.split(separator: ",").map(String.init)
    let missing = names.filter { !listed.contains($0) }
    if missing.isEmpty { return }
    try writeAnnotation(annotation, (listed + missing).joined(separator: ","), to: &patch)
  }

  /// Sets an annotation, or removes it if `value` is `nil`.
  private func writeAnnotation(
    _ name: String, _ value: String?, to patch: inout JSONPatch
  ) throws(JSONError) {
    let present = try pod.annotations?.field(name)
    if let value, present?.string != value {
      patch.add(JSONPointer("metadata", "annotations", name)) { $0.string(value) }
    } else if value == nil, present != nil {
      patch.remove(JSONPointer("metadata", "annotations", name))
    }
  }

  /// The grace period, clamped to what the sidecar accepts. The API server validates it later.
  private func gracePeriod() throws(JSONError) -> Int {
    let seconds = try pod.spec?.field("terminationGracePeriodSeconds")?.integer ?? 30
    return min(max(seconds, 0), SidecarSettings.gracePeriodRange.upperBound)
  }

  private func writeLabels(_ grant: Grant, to patch: inout JSONPatch) throws(JSONError) {
    if pod.labels?.isObject != true {
      patch.add(JSONPointer("metadata", "labels")) { $0.object { _ in } }
    }
    let labels = [(identity.managedLabel, "true"), (identity.lockIDLabel, grant.token.publicID)]
    for (name, value) in labels where try pod.labels?.field(name)?.string != value {
      patch.add(JSONPointer("metadata", "labels", name)) { $0.string(value) }
    }
  }

  /// A container that this hook adds to the Pod.
  private struct Addition {
    let name: String
    let list: PodManifest.Container.List
    var isFirst = false
    let write: (inout JSONWriter) -> Void
  }

  /// Inserts the sidecar and its installer. Each replaces a single container with its name in the
  /// right list. Any other containers with their names are removed.
  private func place(_ sidecar: SidecarContainer, in patch: inout JSONPatch) throws(JSONError) {
    // An ordinary sidecar is last, because tools take the first container for the application.
    var additions = [
      Addition(
        name: identity.containerName, list: template.list,
        isFirst: template.usesNativeSidecar && template.position == .first, write: sidecar.write)
    ]
    if !template.usesNativeSidecar {
      additions.append(
        Addition(name: identity.installerName, list: .initContainers, write: sidecar.writeInstaller)
      )
    }
    var staleNames = Set(
      [identity.containerName, identity.installerName] + prePullContainers.map(\.name))
    for addition in additions {
      let old = pod.containers(named: addition.name)
      guard old.map(\.list) == [addition.list] else { continue }
      patch.replace(
        JSONPointer("spec", addition.list.rawValue, String(old[0].index)), addition.write)
      staleNames.remove(addition.name)
    }
    for old in pod.containers.reversed() where staleNames.contains(old.name) {
      patch.remove(JSONPointer("spec", old.list.rawValue, String(old.index)))
    }
    for addition in additions where staleNames.contains(addition.name) {
      let list = addition.list.rawValue
      if try pod.hasList(addition.list) {
        patch.add(JSONPointer("spec", list, addition.isFirst ? "0" : "-"), addition.write)
      } else {
        patch.add(JSONPointer("spec", list)) { writer in
          writer.beginArray()
          addition.write(&writer)
          writer.endArray()
        }
      }
    }
  }

  /// Inserts the installer and the image pre-pull containers directly before a native sidecar that has its place.
  private func placePrePullContainers(
    before sidecar: SidecarContainer, in patch: inout JSONPatch
  ) throws(JSONError) {
    if plan.prepared.isEmpty { return }
    let position = JSONPointer("spec", "initContainers", String(plan.earlierInitCount))
    for (number, original) in plan.prepared.enumerated().reversed() {
      patch.add(position, try sidecar.prePullContainer(number, for: original).write)
    }
    patch.add(position, sidecar.writeInstaller)
  }

  /// Adds the sidecar's volumes. A volume with one of their names that came with a copied manifest
  /// is replaced if it differs, and removed if it is no longer needed.
  private func writeVolumes(to patch: inout JSONPatch) throws(JSONError) {
    let list = try pod.spec?.field("volumes")
    let restored = try Velero.restoredVolumes(of: pod)
    var missing = requiredVolumes
    var stale: [Int] = []
    for (index, volume) in (list?.elements ?? []).enumerated() {
      let name = try volume.field("name")?.string ?? ""
      if let position = missing.firstIndex(where: { $0["name"]?.string == name }) {
        let required = missing.remove(at: position)
        var present = try JSONValue(volume)
        // The API server adds this default.
        present["secret"]?["defaultMode"] = nil
        // A later webhook can have added data on disk.
        if present != required, !hasOwnSidecar || name == volumes.runsName {
          patch.replace(JSONPointer("spec", "volumes", String(index)), required.write)
        }
      } else if volumes.removableNames.contains(name), !restored.contains(name) {
        stale.append(index)
      }
    }
    patch.edit(list, at: JSONPointer("spec", "volumes"), removing: stale, appending: missing)
  }

  private var requiredVolumes: [JSONValue] {
    var required: [JSONValue] = []
    if let secret = template.secret { required.append(volumes.secret(secret)) }
    if let route = template.storeRoute { required += [volumes.token(for: route), volumes.state] }
    required += [volumes.grant, volumes.podInfo]
    if plan.keptData != .none { required.append(volumes.runs(isOnDisk: plan.keptData == .onDisk)) }
    if plan.resolverConfiguration != nil { required.append(volumes.resolver) }
    return required
  }

  /// The configured probe port, or the next lower port that no other container uses.
  private func freePort(beside others: [PodManifest.Container]) throws(JSONError) -> Int {
    var used: Set<Int> = []
    for container in others {
      used.formUnion(try container.declaredPorts())
      used.formUnion(try container.probedPorts())
    }
    var port = template.probePort
    while used.contains(port), port > 1 { port -= 1 }
    return port
  }
}
