import Coordination
import JSON
import Kubernetes
import ServiceKit

/// Computes the minimal JSON Patch that injects the sidecar, which holds the Pod's lock or
/// semaphore permit, and the fence, which stops the application if that is lost.
struct SidecarInjection {
  let identity: HookIdentity
  let template: SidecarTemplate
  let pod: PodManifest
  let plan: PodPlan

  /// The lock or permit that the sidecar will hold.
  struct Grant {
    let key: NamespacedKey
    let token: Token
    /// Additional sidecar arguments.
    let arguments: [String]
    /// Whether the webhook has acquired the lock or permit. Otherwise the sidecar waits for it.
    let hasClaim: Bool
    /// Increases with each lock acquisition. `nil` for a permit or if the Pod must still wait.
    let fencingToken: UInt64?
  }

  struct Result {
    var patch = JSONPatch()
    /// Admission warnings for the user.
    var warnings: [String] = []
  }

  /// This hook's sidecars that the Pod already contains.
  var existing: [PodManifest.Container] {
    pod.containers.filter { $0.name == identity.containerName }
  }

  /// All other containers.
  private var others: [PodManifest.Container] { plan.containers.map(\.container) }

  func inject(_ grant: Grant) throws(JSONError) -> Result {
    var result = Result()
    let others = others
    let port = pod.isHostNetwork ? nil : try freePort(beside: others)
    let sidecar = SidecarContainer(
      identity: identity, template: template, plan: plan, key: grant.key, token: grant.token,
      lockID: grant.token.publicID, extraArguments: grant.arguments, port: port,
      hasStartupGate: plan.hasStartupGate(hasClaim: grant.hasClaim),
      resources: try SidecarResources(template, pod: pod, containers: others),
      gracePeriod: try gracePeriod())
    try writeMetadata(grant, sidecar, to: &result.patch)
    // Patch the other containers first, because inserting the sidecar can shift their indexes.
    try writeSurroundings(probePort: port, to: &result.patch)
    try writeFence(sidecar, others, to: &result)
    try place(sidecar, in: &result.patch)
    return result
  }

  /// Whether an existing sidecar has the fence, the prerequisites, the preStop hook and the startup
  /// gate that the plan requires.
  func fitsPlan(_ sidecar: PodManifest.Container, hasClaim: Bool) throws(JSONError) -> Bool {
    let arguments = try sidecar.node.strings("args")
    let prerequisites = zip(arguments, arguments.dropFirst())
      .filter { $0.0 == SidecarContainer.prerequisiteOption }.map(\.1)
    let preStop = try sidecar.node.field("lifecycle", "preStop", "exec")?.strings("command") ?? []
    let hasGate = try sidecar.node.field("startupProbe") != nil
    return arguments.value(after: "--fence") == plan.fence.rawValue
      && Set(prerequisites) == Set(plan.prerequisites.map { HookIdentity.leaseRoot + $0 })
      && preStop.contains("terminating") == plan.announcesTermination
      && hasGate == (template.usesNativeSidecar && plan.hasStartupGate(hasClaim: hasClaim))
  }

  /// Writes the changes that do not depend on the token: the supervisors, the volumes and their
  /// annotations. Writes nothing if the Pod already has them.
  func writeSurroundings(probePort: Int?, to patch: inout JSONPatch) throws(JSONError) {
    let outerPrograms = Set(
      others.filter { $0.isHookSidecar && $0.name < identity.containerName }
        .map { HookIdentity.supervisorPath(ofSidecar: $0.name) })
    var resolved: [(name: String, command: ImageCommand)] = []
    for container in plan.containers {
      try ContainerPatch(
        identity: identity, plan: container, standby: plan.standby, outerPrograms: outerPrograms
      ).write(to: &patch)
      if container.isSupervised, let source = container.command.source {
        resolved.append((container.container.name, source))
      }
    }
    try writeAnnotation(
      identity.resolvedCommandsAnnotation, resolved.isEmpty ? nil : ImageCommands.encode(resolved),
      to: &patch)
    try writeAnnotation(identity.resolverAnnotation, plan.resolverConfiguration, to: &patch)
    try writeIstioAnnotations(probePort: probePort, to: &patch)
    try writeVolumes(to: &patch)
    // A copy of the holder must not receive its traffic.
    if try pod.labels?.field(identity.holderLabel) != nil {
      patch.remove(JSONPointer("metadata", "labels", identity.holderLabel))
    }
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

  /// Adds the probe port and the store's ports to Istio's excluded ports.
  private func writeIstioAnnotations(probePort: Int?, to patch: inout JSONPatch) throws(JSONError) {
    guard try pod.isInIstioMesh() else { return }
    let lists = [
      ("excludeInboundPorts", probePort.map { [$0] } ?? []),
      (
        "excludeOutboundPorts",
        template.storeRoute?.address.port.map { [$0] } ?? template.storePorts
      ),
    ]
    for (name, ports) in lists where !ports.isEmpty {
      let annotation = "traffic.sidecar.istio.io/\(name)"
      let present = try pod.annotations?.field(annotation)?.string ?? ""
      var list = present.split(separator: ",").map { String($0.trimmingSpaces) }
      if list.contains("*") { continue }
      let missing = ports.map(String.init).filter { !list.contains($0) }
      if missing.isEmpty { continue }
      list += missing
      let joined = list.joined(separator: ",")
      patch.add(JSONPointer("metadata", "annotations", annotation)) { $0.string(joined) }
    }
  }

  /// The grace period, clamped to what the sidecar accepts. The API server validates it later.
  private func gracePeriod() throws(JSONError) -> Int {
    let seconds = try pod.spec?.field("terminationGracePeriodSeconds")?.integer ?? 30
    return min(max(seconds, 0), SidecarOptions.maximumGracePeriod)
  }

  private func writeMetadata(
    _ grant: Grant, _ sidecar: SidecarContainer, to patch: inout JSONPatch
  ) throws(JSONError) {
    try writeAnnotation(
      identity.fencingTokenAnnotation, grant.fencingToken.map { String($0) }, to: &patch)
    if pod.labels?.isObject != true {
      patch.add(JSONPointer("metadata", "labels")) { $0.object { _ in } }
    }
    patch.add(JSONPointer("metadata", "labels", identity.managedLabel)) { $0.string("true") }
    patch.add(JSONPointer("metadata", "labels", identity.lockIDLabel)) {
      $0.string(sidecar.lockID)
    }
  }

  /// Inserts the sidecar. A single existing sidecar in the right list is replaced in place.
  /// Otherwise, existing sidecars are removed first.
  private func place(_ sidecar: SidecarContainer, in patch: inout JSONPatch) throws(JSONError) {
    let list: PodManifest.Container.List =
      template.usesNativeSidecar ? .initContainers : .containers
    let stale = existing
    if stale.count == 1, let old = stale.first, old.list == list {
      patch.replace(JSONPointer("spec", list.rawValue, String(old.index))) {
        sidecar.write(to: &$0)
      }
      return
    }
    for old in stale.reversed() {
      patch.remove(JSONPointer("spec", old.list.rawValue, String(old.index)))
    }
    guard try pod.hasList(list) else {
      patch.add(JSONPointer("spec", list.rawValue)) { writer in
        writer.beginArray()
        sidecar.write(to: &writer)
        writer.endArray()
      }
      return
    }
    // Order matters only for init containers.
    let position = template.usesNativeSidecar && template.position == .first ? "0" : "-"
    patch.add(JSONPointer("spec", list.rawValue, position)) { sidecar.write(to: &$0) }
  }

  /// Adds the sidecar's volumes. A volume with one of their names that came with a copied manifest
  /// is replaced if it differs, and removed if it is no longer needed.
  private func writeVolumes(to patch: inout JSONPatch) throws(JSONError) {
    let volumes = try pod.spec?.field("volumes")
    var missing = requiredVolumes
    var stale: [Int] = []
    for (index, volume) in (volumes?.elements ?? []).enumerated() {
      let name = try volume.field("name")?.string ?? ""
      if let position = missing.firstIndex(where: { $0["name"]?.string == name }) {
        let required = missing.remove(at: position)
        var present = try JSONValue(volume)
        // The API server adds this default.
        present["secret"]?["defaultMode"] = nil
        if present != required {
          patch.replace(JSONPointer("spec", "volumes", String(index)), required.write)
        }
      } else if identity.volumes.removableNames.contains(name) {
        stale.append(index)
      }
    }
    patch.edit(volumes, at: JSONPointer("spec", "volumes"), removing: stale, appending: missing)
  }

  private var requiredVolumes: [JSONValue] {
    var volumes: [JSONValue] = []
    if let secret = template.secret { volumes.append(identity.volumes.secret(secret)) }
    if let route = template.storeRoute { volumes.append(identity.volumes.token(for: route)) }
    if plan.fence == .supervisor { volumes.append(identity.volumes.lease) }
    if plan.resolverConfiguration != nil { volumes.append(identity.volumes.resolver) }
    return volumes
  }

  /// The configured probe port, or the next lower port that no other container uses.
  private func freePort(beside others: [PodManifest.Container]) throws(JSONError) -> Int {
    var used: Set<Int> = []
    let activeLockIDs = try Self.lockIDs(servedBy: others)
    for container in others {
      let isStale = try Self.hasStaleFence(container, activeLockIDs: activeLockIDs)
      used.formUnion(
        try PodManifest.ports(
          of: container.node, probes: isStale ? ["startupProbe", "readinessProbe"] : nil))
    }
    var port = template.probePort
    while used.contains(port), port > 1 { port -= 1 }
    return port
  }

  // MARK: - Liveness fence

  private static let fencePath = "/held/"

  /// Adds a liveness probe to each application container if the fence is `liveness`. Always removes
  /// or replaces the probes that an earlier injection added.
  private func writeFence(
    _ sidecar: SidecarContainer, _ others: [PodManifest.Container], to result: inout Result
  ) throws(JSONError) {
    let usesLivenessFence = plan.fence == .liveness
    if usesLivenessFence, sidecar.port == nil {
      result.warnings.append(
        "fence liveness needs a port: the containers of this hostNetwork Pod are not stopped "
          + "when the lock is lost")
    }
    let activeLockIDs = try Self.lockIDs(servedBy: others)
    for container in others where container.list == .containers {
      let pointer = JSONPointer(
        "spec", container.list.rawValue, String(container.index), "livenessProbe")
      let isStale = try Self.hasStaleFence(container, activeLockIDs: activeLockIDs)
      if usesLivenessFence, sidecar.port != nil {
        let hasOwn = try container.node.field("livenessProbe").map { !$0.isNull } ?? false
        if isStale || !hasOwn {
          result.patch.add(pointer) { sidecar.writeFenceProbe(to: &$0) }
        } else {
          result.warnings.append(
            "container \(container.name) keeps its own livenessProbe: it is not stopped when the "
              + "lock is lost")
        }
      } else if isStale {
        result.patch.remove(pointer)
      }
    }
  }

  /// Whether a container's liveness probe targets a lock that no sidecar in this Pod holds.
  private static func hasStaleFence(
    _ container: PodManifest.Container, activeLockIDs: Set<String>
  ) throws(JSONError) -> Bool {
    guard let path = try container.node.field("livenessProbe", "httpGet", "path")?.string,
      path.hasPrefix(fencePath)
    else { return false }
    let id = path.dropFirst(fencePath.count)
    let isID = id.utf8.count == 16 && id.utf8.allSatisfy { "0123456789abcdef".utf8.contains($0) }
    return isID && !activeLockIDs.contains(String(id))
  }

  /// The public IDs of the tokens that other hooks' sidecars hold.
  private static func lockIDs(
    servedBy containers: [PodManifest.Container]
  ) throws(JSONError) -> Set<String> {
    var activeLockIDs: Set<String> = []
    for container in containers {
      let arguments = try container.node.strings("args")
      if arguments.count > 2, arguments[0] == "sidecar" {
        activeLockIDs.insert(Token(arguments[2]).publicID)
      }
    }
    return activeLockIDs
  }
}

extension Substring {
  fileprivate var trimmingSpaces: Substring {
    let start = drop { $0 == " " }
    return start.lastIndex { $0 != " " }.map { start[...$0] } ?? ""
  }
}
