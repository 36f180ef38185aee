import GrantFile
package import JSON
package import PodContract
import ServiceKit

/// The fields of a Pod that sidecar injection needs, read in place from the API server's JSON.
package struct PodManifest {
  /// A container and its position in the Pod spec.
  struct Container {
    enum List: String {
      case containers
      case initContainers
    }

    let list: List
    let index: Int
    let node: JSONNode
    let name: String
    /// `nil` unless the container's `args` are a sidecar's.
    let settings: SidecarSettings?
    /// Whether this is the sidecar of either hook, in any variant.
    let isHookSidecar: Bool

    init(list: List, index: Int, node: JSONNode) throws(JSONError) {
      self.list = list
      self.index = index
      self.node = node
      let name = try node.field("name")?.string ?? ""
      self.name = name
      settings = SidecarSettings(containerArguments: try node.strings("args"))
      isHookSidecar = settings != nil && HookIdentity.isSidecarName(name)
    }

    /// The location of one of the container's fields in the Pod.
    func pointer(_ path: [String]) -> JSONPointer {
      JSONPointer(tokens: ["spec", list.rawValue, String(index)] + path)
    }

    /// Whether this is the installer or an image pre-pull container of either hook.
    func isHookHelper() throws(JSONError) -> Bool {
      guard list == .initContainers else { return false }
      if HookIdentity.isPrePullName(name) { return true }
      guard HookIdentity.isInstallerName(name) else { return false }
      return try node.strings("command").contains(SidecarContainer.supervisorProgram)
    }

    /// Whether it is never guarded: the owner has named it, or an injector or a hook has added it.
    func isExempt(by unguarded: Set<String>) throws(JSONError) -> Bool {
      if unguarded.contains(name) || InjectedContainers.contains(name) { return true }
      return isHookSidecar ? true : try isHookHelper()
    }

    /// The ports that the container declares, or serves as a hook's sidecar.
    func declaredPorts() throws(JSONError) -> Set<Int> {
      var ports: Set<Int> = []
      for port in try node.field("ports")?.elements ?? [] {
        if let number = try port.field("containerPort")?.integer { ports.insert(number) }
      }
      if let port = settings?.probeAddress?.port { ports.insert(port) }
      return ports
    }

    /// The ports that the container's probes give as numbers.
    func probedPorts() throws(JSONError) -> Set<Int> {
      var ports: Set<Int> = []
      for name in ["startupProbe", "livenessProbe", "readinessProbe"] {
        guard let probe = try node.field(name) else { continue }
        for action in ["httpGet", "tcpSocket", "grpc"] {
          if let number = try probe.field(action, "port")?.integer { ports.insert(number) }
        }
      }
      return ports
    }

    /// Whether this is an init container that is not a native sidecar.
    func runsToCompletion() throws(JSONError) -> Bool {
      guard list == .initContainers else { return false }
      return try node.field("restartPolicy")?.string != "Always"
    }
  }

  let metadata: JSONNode?
  let spec: JSONNode?
  let labels: JSONNode?
  let annotations: JSONNode?
  /// Init containers first, each list in order.
  let containers: [Container]
  let isHostNetwork: Bool
  /// Whether this is a workload's Pod template, which no admission step has changed.
  package let isTemplate: Bool

  /// - Parameter pod: A Pod or a Pod template.
  /// - Throws: If a field that is read appears twice.
  package init(_ pod: JSONNode, isTemplate: Bool = false) throws(JSONError) {
    self.isTemplate = isTemplate
    metadata = try pod.field("metadata")
    spec = try pod.field("spec")
    labels = try metadata?.field("labels")
    annotations = try metadata?.field("annotations")
    isHostNetwork = try spec?.field("hostNetwork")?.bool ?? false
    var containers: [Container] = []
    for list in [Container.List.initContainers, .containers] {
      for (index, node) in (try spec?.field(list.rawValue)?.elements ?? []).enumerated() {
        containers.append(try Container(list: list, index: index, node: node))
      }
    }
    self.containers = containers
  }

  func hasList(_ list: Container.List) throws(JSONError) -> Bool {
    try spec?.field(list.rawValue)?.isArray ?? false
  }

  /// The containers called `name`. The API server rejects duplicates only after admission.
  func containers(named name: String) -> [Container] { containers.filter { $0.name == name } }

  /// The image pre-pull containers of one installation of a hook.
  func prePullContainers(of identity: HookIdentity) -> [Container] {
    containers.filter {
      $0.name.hasPrefix(identity.prePullPrefix)
        && $0.name.dropFirst(identity.prePullPrefix.count).allSatisfy(\.isNumber)
    }
  }

  /// Whether no second such Pod fits on its node. A template lacks the ports that `hostNetwork` implies.
  func usesHostPort() throws(JSONError) -> Bool {
    for container in containers {
      for port in try container.node.field("ports")?.elements ?? [] {
        let hostPort = try port.field("hostPort")?.integer
        if isHostNetwork || hostPort ?? 0 > 0 { return true }
      }
    }
    return false
  }

  /// Whether the hook has admitted this Pod before, or one that it was copied from.
  ///
  /// - Throws: `JSONError` if a field that it reads appears twice.
  package func wasAdmitted(by identity: HookIdentity) throws(JSONError) -> Bool {
    let name = SidecarVolumes(identity: identity).grantName
    return try spec?.field("volumes")?.containsElement {
      (try? $0.field("name"))?.isString(name) == true
    } == true
  }

  /// Whether the hook has added its sidecar earlier in the same request.
  package func hasInjectedSidecar(of identity: HookIdentity) -> Bool {
    containers(named: identity.containerName).count == 1
      && isFromClient(identity.containerName) == false
  }

  func restartPolicy() throws(JSONError) -> String {
    try spec?.field("restartPolicy")?.string ?? "Always"
  }

  /// Whether a container starts again when its supervisor exits after a wait or a loss of the key.
  func restartsForSupervisor(_ container: Container) throws(JSONError) -> Bool {
    let policy = try RestartPolicy(of: container.node, podPolicy: restartPolicy())
    return [SupervisorDirectory.restartExitCode, SupervisorDirectory.fencedExitCode].allSatisfy {
      policy.restarts(after: Int($0))
    }
  }

  /// Whether the security contexts rule out root. The image's `USER` is not visible here.
  func isNonRoot(_ container: Container) throws(JSONError) -> Bool {
    func setting(_ name: String) throws(JSONError) -> JSONNode? {
      if let own = try container.node.field("securityContext", name) { return own }
      return try spec?.field("securityContext", name)
    }
    if let user = try setting("runAsUser")?.integer { return user != 0 }
    return try setting("runAsNonRoot")?.bool == true
  }

  /// Whether the containers' first processes are not PID 1, even without a supervisor.
  func sharesProcessNamespace() throws(JSONError) -> Bool {
    if try spec?.field("hostPID")?.bool == true { return true }
    return try spec?.field("shareProcessNamespace")?.bool == true
  }

  /// See https://kubernetes.io/docs/concepts/services-networking/dns-pod-service/.
  func usesClusterDNS() throws(JSONError) -> Bool {
    switch try spec?.field("dnsPolicy")?.string {
    case "ClusterFirstWithHostNet": true
    case "Default", "None": false
    default: !isHostNetwork
    }
  }

  /// The Pod's `name`, or its `generateName` prefix if it has no name yet.
  ///
  /// - Throws: `JSONError` if a field that it reads appears twice.
  package func name() throws(JSONError) -> (text: String, isGenerated: Bool) {
    if let name = try metadata?.field("name")?.string, !name.isEmpty { return (name, false) }
    return (try metadata?.field("generateName")?.string ?? "", true)
  }

  /// The controlling owner as `Kind/name`.
  ///
  /// - Returns: Nil if the Pod has no controller.
  /// - Throws: `JSONError` if a field that it reads appears twice.
  package func owner() throws(JSONError) -> String? {
    for reference in try metadata?.field("ownerReferences")?.elements ?? []
    where try reference.field("controller")?.bool == true {
      let kind = try reference.field("kind")?.string ?? ""
      return "\(kind)/\(try reference.field("name")?.string ?? "")"
    }
    return nil
  }

  /// The name of the Pod's ServiceAccount.
  ///
  /// - Returns: `default` if the Pod names none.
  /// - Throws: `JSONError` if a field that it reads appears twice.
  package func serviceAccount() throws(JSONError) -> String {
    try spec?.field("serviceAccountName")?.string ?? "default"
  }

  /// Whether the client sent a container, and no webhook added it; `nil` if that is unknown.
  func isFromClient(_ name: String) -> Bool? {
    isTemplate ? true : (try? requestRecords(ofContainer: name)).map { !$0.isEmpty }
  }

  /// Where `managedFields` says that the request to create the Pod contained a container.
  ///
  /// The API server records the request's fields there before admission, whatever the client wrote.
  /// So a client can at most make the answer unknown.
  ///
  /// - Returns: Nothing if a webhook added the container, and `nil` if no containers are recorded.
  func requestRecords(ofContainer name: String) throws(JSONError) -> [JSONPointer]? {
    let key = #"k:{"name":"\#(name)"}"#
    var records: [JSONPointer] = []
    var isKnown = false
    for (index, entry) in (try metadata?.field("managedFields")?.elements ?? []).enumerated() {
      for list in ["f:containers", "f:initContainers"] {
        guard let containers = try entry.field("fieldsV1", "f:spec", list) else { continue }
        isKnown = true
        guard try containers.field(key) != nil else { continue }
        records.append(
          JSONPointer("metadata", "managedFields", String(index), "fieldsV1", "f:spec", list, key))
      }
    }
    return isKnown ? records : nil
  }
}

extension JSONNode {
  /// The strings in the array `name`; empty if it is missing.
  func strings(_ name: String) throws(JSONError) -> [String] {
    try field(name)?.elements.compactMap(\.string) ?? []
  }
}
