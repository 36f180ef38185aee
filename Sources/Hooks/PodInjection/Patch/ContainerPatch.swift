import GrantFile
import JSON
import PodContract

/// Patches one container so that it runs under this hook's supervisor, or so that it no longer
/// does. It changes only the fields that differ, so a second pass changes nothing.
struct ContainerPatch {
  let identity: HookIdentity
  let plan: ContainerPlan
  let standby: PodAnnotations.Standby
  /// Whether the Pod has the volume in which supervisors record its first run.
  let recordsRuns: Bool
  /// The supervisors of other hooks that run outside this hook's.
  let outerPrograms: Set<String>

  /// The fields that can have an `exec` action.
  static let handlers = [
    ["startupProbe"], ["livenessProbe"], ["readinessProbe"], ["lifecycle", "postStart"],
    ["lifecycle", "preStop"],
  ]
  private static let defaultTerminationLog = "/dev/termination-log"

  private var node: JSONNode { plan.container.node }

  func write(to patch: inout JSONPatch) throws(JSONError) {
    var command = plan.command.unsupervised
    if let probes = plan.probes {
      command = plan.command.chain.wrapped(
        in: wrapper("run", options: try runOptions(probes)), inside: outerPrograms)
    }
    if try node.field("image")?.string ?? "" != plan.command.image {
      patch.add(plan.container.pointer(["image"])) { $0.string(plan.command.image) }
    }
    set(["command"], from: try node.strings("command"), to: command, in: &patch)
    set(["args"], from: try node.strings("args"), to: arguments, in: &patch)
    for path in Self.handlers { try writeHandler(at: path, to: &patch) }
    try writeMounts(to: &patch)
  }

  /// The container's `args`. This hook adds itself to the prerequisites of a later hook's sidecar,
  /// and removes itself, because the API server may not call that hook again.
  private var arguments: [String] {
    var arguments = plan.command.arguments
    guard plan.container.isHookSidecar else { return arguments }
    SidecarSettings.setPrerequisite(
      identity.grantDirectory, isRequired: plan.isDependentSidecar, in: &arguments)
    return arguments
  }

  /// The kubelet expands `$(NAME)` in exec probes but not in hooks. The wrapper contains no `$`,
  /// so both behave as before.
  private func writeHandler(at path: [String], to patch: inout JSONPatch) throws(JSONError) {
    var handler: JSONNode? = node
    for name in path { handler = try handler?.field(name) }
    guard let given = try handler?.field("exec")?.strings("command"), !given.isEmpty else { return }
    let chain = CommandChain(given, program: identity.supervisorPath)
    let mustFail = path == ["readinessProbe"] && standby == .unready
    let options = mustFail ? ["--while-waiting", "fail"] : []
    let command =
      plan.isSupervised
      ? chain.wrapped(in: wrapper("exec", options: options), inside: outerPrograms)
      : chain.unwrapped
    set(path + ["exec", "command"], from: given, to: command, in: &patch)
  }

  private func wrapper(_ mode: String, options: [String]) -> [String] {
    [
      identity.supervisorPath, mode, "--directory", identity.grantDirectory, "--container",
      plan.container.name,
    ] + options + ["--"]
  }

  private func runOptions(_ probes: ContainerProbes) throws(JSONError) -> [String] {
    var options: [String] = []
    if let signal = try node.field("lifecycle", "stopSignal")?.string ?? plan.command.stopSignal,
      !signal.isEmpty
    {
      options += ["--stop-signal", signal.escapingDollars]
    }
    if let path = try node.field("terminationMessagePath")?.string, !path.isEmpty,
      path != Self.defaultTerminationLog
    {
      options += ["--termination-log", path.escapingDollars]
    }
    options += probes.listeners.flatMap { ["--probe", $0] }
    options += probes.userAgents.flatMap { ["--probe-user-agent", $0.escapingDollars] }
    if let position = plan.initPosition { options += ["--init-container", position.rawValue] }
    if plan.needsPIDNamespace { options += PIDNamespace.options }
    if probes.isWaitSensitive { options += ["--after-wait", "restart"] }
    if probes.isWaitSensitive, plan.restarts { options += ["--after-fence", "wait"] }
    return options
  }

  /// Leaves exactly the mounts of this hook's volumes that the container needs. Mounts that would hide their
  /// files are removed.
  private func writeMounts(to patch: inout JSONPatch) throws(JSONError) {
    let mounts = try node.field("volumeMounts")
    let volumes = SidecarVolumes(identity: identity)
    var missing: [JSONValue] = []
    if plan.isSupervised || plan.isDependentSidecar {
      missing.append(SidecarVolumes.grantMount(ofSidecar: identity.containerName))
    }
    if plan.isSupervised, recordsRuns { missing.append(volumes.runsMount) }
    var stale: [Int] = []
    for (index, mount) in (mounts?.elements ?? []).enumerated() {
      let path = (try mount.field("mountPath")?.string ?? "") + "/"
      let isOwn = [volumes.grantName, volumes.runsName].contains(try mount.field("name")?.string)
      let hidesOwn = [identity.grantDirectory, volumes.runsPath].contains {
        path.hasPrefix($0 + "/")
      }
      guard isOwn || hidesOwn, try !Velero.isRestoreMount(mount, in: plan.container) else {
        continue
      }
      if let position = missing.firstIndex(of: try JSONValue(mount)) {
        missing.remove(at: position)
      } else {
        stale.append(index)
      }
    }
    patch.edit(
      mounts, at: plan.container.pointer(["volumeMounts"]), removing: stale, appending: missing)
  }

  private func set(
    _ path: [String], from old: [String], to new: [String], in patch: inout JSONPatch
  ) {
    guard old != new else { return }
    guard !new.isEmpty else { return patch.remove(plan.container.pointer(path)) }
    patch.add(plan.container.pointer(path), JSONValue.array(new.map(JSONValue.string)).write)
  }
}

extension JSONPatch {
  /// Removes and appends elements of a list that may be missing. A list that becomes empty is
  /// removed.
  ///
  /// - Parameter indexes: In ascending order.
  mutating func edit(
    _ list: JSONNode?, at pointer: JSONPointer, removing indexes: [Int],
    appending values: [JSONValue]
  ) {
    if indexes.isEmpty, values.isEmpty { return }
    guard indexes.count < list?.elements.count ?? 0 else {
      return values.isEmpty ? remove(pointer) : add(pointer, JSONValue.array(values).write)
    }
    for index in indexes.reversed() {
      remove(JSONPointer(tokens: pointer.tokens + [String(index)]))
    }
    for value in values { add(JSONPointer(tokens: pointer.tokens + ["-"]), value.write) }
  }
}
