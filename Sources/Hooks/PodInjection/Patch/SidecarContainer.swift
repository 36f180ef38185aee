import GrantFile
import JSON
import PodContract
import ServiceKit

/// Writes the JSON of the injected container that holds one Pod's lock or semaphore permit, and of
/// the init containers that some Pods need before it.
struct SidecarContainer {
  let identity: HookIdentity
  let template: SidecarTemplate
  let plan: PodPlan
  let grant: SidecarInjection.Grant
  /// A non-secret ID derived from the grant's token.
  let lockID: String
  /// The probe port; `nil` for a `hostNetwork` Pod, whose sidecar listens on a Unix socket.
  let port: Int?
  /// The Pod's termination grace period in seconds.
  let gracePeriod: Int
  let isOfJob: Bool

  /// The supervisor's path in the sidecar's image.
  static let supervisorProgram = "/" + SupervisorDirectory.programName

  private var volumes: SidecarVolumes { SidecarVolumes(identity: identity) }
  private var installCommand: [String] {
    [Self.supervisorProgram, "install", identity.grantDirectory]
  }

  /// Listens on all addresses, including IPv6, because the kubelet probes the Pod's primary IP.
  private var probeAddress: ListenAddress {
    if let port { return .tcp(host: "", port: port) }
    return .abstract(name: "\(identity.containerName)-\(lockID)")
  }

  func write(to writer: inout JSONWriter) {
    writer.object { container in
      writeCommonFields(name: identity.containerName, mounts: mounts, to: &container)
      container.array("args") { $0.strings(settings.containerArguments) }
      container.array("env") { writeEnvironment(to: &$0) }
      if template.usesNativeSidecar { writeLifecycle(to: &container) }
      let isAlwaysReady = plan.isInitOnly || plan.standby == .ready && !plan.awaitsStore
      if !isAlwaysReady { writeReadinessProbe(to: &container) }
    }
  }

  /// Writes the installer. The supervisor must be in place before the image pre-pull containers, and before ordinary
  /// containers, which start together.
  func writeInstaller(to writer: inout JSONWriter) {
    writer.object { container in
      writeCommonFields(
        name: identity.installerName, mounts: [volumes.writableGrantMount], to: &container)
      container.array("command") { $0.strings(installCommand) }
    }
  }

  /// Returns an init container that ends at once, if the kubelet can create `original`.
  ///
  /// It has none of the original's mounts. The kubelet provides all volumes before the first container,
  /// and would create a directory for a `subPath` that a later init container is to write.
  func prePullContainer(_ number: Int, for original: ContainerPlan) throws(JSONError) -> JSONValue {
    var resources = JSONWriter()
    resources.object(plan.resources.write)
    var prePull: JSONValue = [
      "name": .string("\(identity.prePullPrefix)\(number)"),
      "image": .string(original.command.image),
      "command": [.string(identity.supervisorPath), "prepare"],
      "resources": try JSONValue(parsing: resources.bytes),
      "volumeMounts": [SidecarVolumes.grantMount(ofSidecar: identity.containerName)],
    ]
    let empty = try EmptyContainer.make(from: original, keepsRunning: false, identity)
    for name in ["args", "imagePullPolicy", "securityContext", "envFrom", "env"] {
      prePull[name] = empty[name]
    }
    return prePull
  }

  private func writeCommonFields(name: String, mounts: [JSONValue], to container: inout JSONWriter)
  {
    container.field("name", name)
    container.field("image", template.image)
    if let policy = template.imagePullPolicy { container.field("imagePullPolicy", policy) }
    container.object("resources") { plan.resources.write(to: &$0) }
    container.key("securityContext")
    plan.security.context.write(to: &container)
    container.key("volumeMounts")
    JSONValue.array(mounts).write(to: &container)
  }

  private func writeEnvironment(to list: inout JSONWriter) {
    for variable in Self.podVariables { list.raw(variable) }
    guard let route = template.storeRoute else { return }
    list.object { variable in
      variable.field("name", StoreRoute.trustBundleVariable)
      variable.field("value", route.trustBundle.escapingDollars)
    }
  }

  /// Writes the fields that only a native sidecar has.
  private func writeLifecycle(to container: inout JSONWriter) {
    container.field("restartPolicy", "Always")
    if plan.hasStartupGate(hasClaim: grant.hasClaim) {
      container.object("startupProbe") { probe in
        // With `?wait`, the sidecar delays its response for up to 20 s.
        writeProbe("/startupz", query: "?wait", to: &probe)
        probe.field("periodSeconds", 1)
        probe.field("timeoutSeconds", 25)
        probe.field("failureThreshold", 2_147_483_647)
      }
    }
    container.object("lifecycle") { lifecycle in
      // The kubelet starts the next container only after this hook has returned.
      lifecycle.object("postStart") { Self.writeExec(installCommand, to: &$0) }
      guard plan.announcesTermination else { return }
      let command = [Self.supervisorProgram, "terminating", identity.grantDirectory]
      lifecycle.object("preStop") { Self.writeExec(command, to: &$0) }
    }
  }

  private func writeReadinessProbe(to container: inout JSONWriter) {
    container.object("readinessProbe") { probe in
      // An exec probe starts a process each time.
      let seconds = port == nil ? 2 : 1
      let containers = plan.awaitedContainers.joined(separator: ",")
      let path = plan.awaitsStore ? "/connected" : "/held"
      writeProbe(path, query: containers.isEmpty ? "" : "?\(containers)", to: &probe)
      probe.field("periodSeconds", seconds)
      // These two checks can take two seconds.
      probe.field("timeoutSeconds", seconds + (plan.awaitsStore || !containers.isEmpty ? 3 : 0))
      probe.field("failureThreshold", 3)
    }
  }

  private var mounts: [JSONValue] {
    var mounts: [JSONValue] = []
    if template.secret != nil { mounts.append(volumes.secretMount) }
    if template.storeRoute != nil { mounts += [volumes.tokenMount, volumes.stateMount] }
    mounts += [volumes.writableGrantMount, volumes.podInfoMount]
    if plan.keptData != .none { mounts.append(volumes.runsMount) }
    mounts += plan.prerequisites.map(SidecarVolumes.grantMount(ofSidecar:))
    if plan.resolverConfiguration != nil { mounts.append(volumes.resolverMount) }
    return mounts
  }

  private var settings: SidecarSettings {
    var settings = SidecarSettings(key: grant.key, token: grant.token, terms: grant.terms)
    settings.gracePeriodSeconds = gracePeriod
    settings.probeAddress = probeAddress
    settings.sharedDirectory = identity.grantDirectory
    settings.prerequisiteDirectories = plan.prerequisiteDirectories
    settings.issuer = template.issuer
    settings.isInitOnly = plan.isInitOnly
    settings.isWithdrawable = isOfJob
    settings.helperContainers = plan.helperContainers
    settings.hasUnguardedContainers = plan.hasUnguardedContainers
    settings.storeArguments = template.storeArguments + (template.storeRoute?.arguments ?? [])
    if template.secret != nil { settings.storeArguments += template.secretArguments }
    return settings
  }

  private func writeProbe(_ path: String, query: String = "", to probe: inout JSONWriter) {
    let path = "\(path)/\(lockID)\(query)"
    if let port {
      probe.object("httpGet") { get in
        get.field("path", path)
        get.field("port", port)
      }
    } else {
      Self.writeExec(
        [
          identity.executable, SidecarSettings.subcommand, "check", "--probe-address",
          probeAddress.description, "--path", path,
        ],
        to: &probe)
    }
  }

  private static func writeExec(_ command: [String], to handler: inout JSONWriter) {
    handler.object("exec") { $0.array("command") { $0.strings(command) } }
  }

  // MARK: - Fields that are the same in every Pod

  /// The Pod's identity, from the downward API.
  private static let podVariables: [[UInt8]] = {
    let fields = [
      ("POD_UID", "metadata.uid"), ("POD_NAME", "metadata.name"),
      ("POD_NAMESPACE", "metadata.namespace"), ("NODE_NAME", "spec.nodeName"),
    ]
    return fields.map { name, path in
      let variable: JSONValue = [
        "name": .string(name), "valueFrom": ["fieldRef": ["fieldPath": .string(path)]],
      ]
      return variable.encoded
    }
  }()
}
