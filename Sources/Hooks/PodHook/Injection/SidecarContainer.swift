import Coordination
import JSON
import GrantFile

/// Writes the JSON of the injected container that holds one Pod's lock or semaphore permit.
struct SidecarContainer {
  let identity: HookIdentity
  let template: SidecarTemplate
  let plan: PodPlan
  let key: NamespacedKey
  let token: Token
  /// A non-secret ID derived from `token`, which proves ownership of the lock or permit.
  let lockID: String
  /// The arguments derived from the Pod's annotations.
  let extraArguments: [String]
  /// The probe port; `nil` for a `hostNetwork` Pod, whose sidecar listens on a Unix socket.
  let port: Int?
  /// Whether later containers start only once the sidecar holds the lock or permit.
  let hasStartupGate: Bool
  let resources: SidecarResources
  /// The Pod's termination grace period in seconds.
  let gracePeriod: Int

  /// Names a lease directory that must be valid for a sidecar to hold its own lock or permit.
  static let prerequisiteOption = "--prerequisite-directory"

  private var isSupervised: Bool { plan.fence == .supervisor }

  /// Listens on all addresses, including IPv6, because the kubelet probes the Pod's primary IP.
  var probeAddress: String { port.map { ":\($0)" } ?? "unix:@\(socketName)" }
  private var socketName: String { "\(identity.containerName)-\(lockID)" }

  func write(to writer: inout JSONWriter) {
    writer.object { container in
      container.field("name", identity.containerName)
      container.field("image", template.image)
      if let policy = template.imagePullPolicy { container.field("imagePullPolicy", policy) }
      container.array("args") { $0.strings(arguments.map(\.escapingDollars)) }
      container.array("env") { writeEnvironment(to: &$0) }
      container.object("resources") { resources.write(to: &$0) }
      if template.usesNativeSidecar { writeLifecycle(to: &container) }
      container.key("securityContext")
      container.raw(Self.securityContext)
      let mounts = mounts
      if !mounts.isEmpty {
        container.key("volumeMounts")
        JSONValue.array(mounts).write(to: &container)
      }
    }
  }

  private func writeEnvironment(to list: inout JSONWriter) {
    for variable in Self.podVariables { list.raw(variable) }
    guard let route = template.storeRoute else { return }
    list.object { variable in
      variable.field("name", "STORE_CA")
      variable.field("value", route.trustBundle.escapingDollars)
    }
  }

  /// Writes the fields that only a native sidecar has.
  private func writeLifecycle(to container: inout JSONWriter) {
    container.field("restartPolicy", "Always")
    if plan.fence == .restartAll {
      container.key("restartPolicyRules")
      container.raw(Self.restartPolicyRules)
    }
    if hasStartupGate {
      container.object("startupProbe") { probe in
        // With `?wait`, the sidecar delays its response for up to 20 s.
        writeProbe("/startupz", query: isSupervised ? "?wait" : "", to: &probe)
        probe.field("periodSeconds", 1)
        probe.field("timeoutSeconds", isSupervised ? 25 : 1)
        probe.field("failureThreshold", 2_147_483_647)
      }
    }
    guard isSupervised else { return }
    // The kubelet starts the next container only after this hook has returned.
    let (program, directory) = ("/" + SupervisorDirectory.programName, identity.leaseDirectory)
    container.object("lifecycle") { lifecycle in
      lifecycle.object("postStart") { Self.writeExec([program, "install", directory], to: &$0) }
      guard plan.announcesTermination else { return }
      lifecycle.object("preStop") { Self.writeExec([program, "terminating", directory], to: &$0) }
    }
    guard plan.standby == .unready else { return }
    container.object("readinessProbe") { probe in
      // An exec probe starts a process each time.
      let seconds = port == nil ? 2 : 1
      writeProbe("/held", to: &probe)
      probe.field("periodSeconds", seconds)
      probe.field("timeoutSeconds", seconds)
      probe.field("failureThreshold", 3)
    }
  }

  private var mounts: [JSONValue] {
    var mounts: [JSONValue] = []
    if template.secret != nil { mounts.append(identity.volumes.secretMount) }
    if template.storeRoute != nil { mounts.append(identity.volumes.tokenMount) }
    if isSupervised { mounts.append(identity.volumes.writableLeaseMount) }
    mounts += plan.prerequisites.map(SidecarVolumes.leaseMount(ofSidecar:))
    if plan.resolverConfiguration != nil { mounts.append(identity.volumes.resolverMount) }
    return mounts
  }

  /// Writes the liveness probe that stops an application container when the lock is lost.
  func writeFenceProbe(to writer: inout JSONWriter) {
    writer.object { probe in
      writeProbe("/held", to: &probe)
      probe.field("periodSeconds", 1)
      probe.field("timeoutSeconds", 1)
      probe.field("failureThreshold", 1)
      probe.field("terminationGracePeriodSeconds", 2)
    }
  }

  private var arguments: [String] {
    var list = ["sidecar", key.description, token.text] + extraArguments
    list += [
      "--fence", plan.fence.rawValue,
      "--termination-grace-period-seconds", String(gracePeriod),
      "--probe-address", probeAddress,
    ]
    if isSupervised { list += ["--shared-directory", identity.leaseDirectory] }
    list += plan.prerequisites.flatMap { [Self.prerequisiteOption, HookIdentity.leaseRoot + $0] }
    if !template.usesNativeSidecar { list.append("--ungated") }
    if let variant = identity.variant { list += ["--variant", variant] }
    list += template.storeArguments + (template.storeRoute?.arguments ?? [])
    if template.secret != nil { list += template.secretArguments }
    return list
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
        [identity.executable, "sidecar", "check", "--probe-address", probeAddress, "--path", path],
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
      var writer = JSONWriter()
      writer.object { variable in
        variable.field("name", name)
        variable.object("valueFrom") { $0.object("fieldRef") { $0.field("fieldPath", path) } }
      }
      return writer.bytes
    }
  }()

  /// Restarts all containers when the sidecar exits after losing its lock or permit.
  private static let restartPolicyRules: [UInt8] = {
    var rules = JSONWriter()
    rules.beginArray()
    rules.object { rule in
      rule.field("action", "RestartAllContainers")
      rule.object("exitCodes") { codes in
        codes.field("operator", "In")
        codes.array("values") { $0.integer(Fence.exitCode) }
      }
    }
    rules.endArray()
    return rules.bytes
  }()

  /// Complies with the "restricted" Pod Security Standard.
  private static let securityContext: [UInt8] = {
    var writer = JSONWriter()
    writer.object { security in
      security.field("allowPrivilegeEscalation", false)
      security.object("capabilities") { $0.array("drop") { $0.string("ALL") } }
      security.field("privileged", false)
      security.field("readOnlyRootFilesystem", true)
      security.field("runAsGroup", 65532)
      security.field("runAsNonRoot", true)
      security.field("runAsUser", 65532)
      security.object("seccompProfile") { $0.field("type", "RuntimeDefault") }
    }
    return writer.bytes
  }()
}
