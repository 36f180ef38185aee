import JSON

/// Decides whether the supervisor can make a container's program PID 1 of a namespace of its own.
///
/// That takes `SYS_ADMIN`, or else a user namespace. Capabilities in one do not apply to the Pod's network or
/// the node. See user_namespaces(7).
struct PIDNamespace {
  /// The supervisor's option, for `run`, `prepare` and `pause`.
  static let options = ["--pid-namespace", "true"]

  private static let portSysctl = "net.ipv4.ip_unprivileged_port_start"
  /// The capabilities that work in a user namespace, or that no application misses there.
  private static let harmlessCapabilities: Set = [
    "CHOWN", "DAC_OVERRIDE", "DAC_READ_SEARCH", "FOWNER", "FSETID", "KILL", "SETFCAP", "SETGID",
    "SETPCAP", "SETUID", "SYS_CHROOT", "SYS_PTRACE", "AUDIT_WRITE", "NET_BIND_SERVICE",
  ]

  /// What forbids the namespace and what to change, as the end of a sentence. Nil if only the node can.
  private(set) var obstacle: String?
  /// Whether the program would lose its right to listen on ports below 1024.
  private(set) var losesLowPorts = false

  init(for container: PodManifest.Container, in pod: PodManifest) throws(JSONError) {
    let context = try container.node.field("securityContext")
    func capabilities(_ list: String) throws(JSONError) -> Set<String> {
      let names = try context?.field("capabilities")?.strings(list) ?? []
      return Set(names.map { String($0.uppercased().trimmingPrefix("CAP_")) })
    }
    let added = try capabilities("add")
    let dropped = try capabilities("drop")
    func has(_ name: String) -> Bool {
      added.contains(name) || dropped.isDisjoint(with: [name, "ALL"])
    }
    // Another user than root has none of the container's capabilities.
    let isRoot = try !pod.isNonRoot(container)
    let isPrivileged = try context?.field("privileged")?.bool == true
    if isPrivileged || !added.isDisjoint(with: ["SYS_ADMIN", "ALL"]) { return }

    let ownProfile = try context?.field("seccompProfile", "type")
    let podProfile = try pod.spec?.field("securityContext", "seccompProfile", "type")
    let lost = added.subtracting(Self.harmlessCapabilities).min()
    let lowPort = try container.declaredPorts().union(container.probedPorts()).filter { $0 < 1024 }
      .min()
    if (ownProfile ?? podProfile)?.string == "RuntimeDefault" {
      obstacle = "the seccompProfile RuntimeDefault forbids that: remove it, or"
    } else if isRoot, !has("SETFCAP") {
      obstacle = "that needs the capability SETFCAP, which it drops: add that, set runAsUser, or"
    } else if isRoot, let lost {
      obstacle = "its capability \(lost) would have no effect there:"
    } else if isRoot, pod.isHostNetwork, let lowPort {
      obstacle = "with hostNetwork, it could not listen on port \(lowPort) there:"
    }
    losesLowPorts = isRoot && has("NET_BIND_SERVICE") && !pod.isHostNetwork
  }

  /// Lets all users listen on low ports, as containerd 2 does by default, unless the Pod has that setting.
  static func openLowPorts(of pod: PodManifest, in patch: inout JSONPatch) throws(JSONError) {
    let context = try pod.spec?.field("securityContext")
    let sysctls = try context?.field("sysctls")
    for sysctl in sysctls?.elements ?? []
    where try sysctl.field("name")?.string?.replacing("/", with: ".") == portSysctl {
      return
    }
    if context?.isObject != true {
      patch.add(JSONPointer("spec", "securityContext")) { $0.object { _ in } }
    }
    patch.edit(
      sysctls, at: JSONPointer("spec", "securityContext", "sysctls"), removing: [],
      appending: [["name": .string(portSysctl), "value": "0"]])
  }
}
