import Coordination
import JSON

/// Writes the JSON of the injected container that holds one Pod's lock or semaphore permit.
struct SidecarContainer {
  let identity: HookIdentity
  let template: SidecarTemplate
  let key: NamespacedKey
  let token: Token
  /// A non-secret ID derived from `token`, which proves ownership of the lock or permit.
  let lockID: String
  /// The arguments derived from the Pod's annotations.
  let extraArguments: [String]
  /// The probe port; `nil` for a `hostNetwork` Pod, whose sidecar listens on a Unix socket.
  let port: Int?
  /// Whether the Pod has the Guaranteed QoS class.
  let isGuaranteed: Bool
  /// The Pod's termination grace period in seconds.
  let gracePeriod: Int

  /// Listens on all addresses, including IPv6, because the kubelet probes the Pod's primary IP.
  var probeAddress: String { port.map { ":\($0)" } ?? "unix:@\(socketName)" }
  private var socketName: String { "\(identity.containerName)-\(lockID)" }

  func write(to writer: inout JSONWriter) {
    writer.object { container in
      container.field("name", identity.containerName)
      container.field("image", template.image)
      if let policy = template.imagePullPolicy { container.field("imagePullPolicy", policy) }
      container.array("args") { list in
        for argument in arguments { list.string(Self.literal(argument)) }
      }
      container.key("env")
      container.raw(Self.environment)
      container.object("resources") { writeResources(to: &$0) }
      if template.usesNativeSidecar {
        container.field("restartPolicy", "Always")
        if template.fence == .restartAll {
          container.key("restartPolicyRules")
          container.raw(Self.restartPolicyRules)
        }
        container.object("startupProbe") { probe in
          writeProbe("/startupz", to: &probe)
          probe.field("periodSeconds", 1)
          probe.field("timeoutSeconds", 1)
          probe.field("failureThreshold", 2_147_483_647)
        }
      }
      container.key("securityContext")
      container.raw(Self.securityContext)
      if template.secret != nil {
        container.array("volumeMounts") { list in
          list.object { mount in
            mount.field("name", identity.secretVolumeName)
            mount.field("mountPath", SidecarTemplate.secretPath)
            mount.field("readOnly", true)
          }
        }
      }
    }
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
      "--fence", template.usesNativeSidecar ? template.fence.rawValue : Fence.none.rawValue,
      "--termination-grace-period-seconds", String(gracePeriod),
      "--probe-address", probeAddress,
    ]
    if !template.usesNativeSidecar { list.append("--ungated") }
    if let variant = identity.variant { list += ["--variant", variant] }
    list += template.storeArguments
    if template.secret != nil { list += template.secretArguments }
    return list
  }

  /// Escapes `$` as `$$`, so that the kubelet does not expand `$(NAME)` in a key.
  private static func literal(_ argument: String) -> String {
    guard argument.utf8.contains(UInt8(ascii: "$")) else { return argument }
    // Iterate over scalars: the kubelet also sees a `$` that is part of a grapheme cluster.
    var text = ""
    for scalar in argument.unicodeScalars {
      text.unicodeScalars.append(scalar)
      if scalar == "$" { text.unicodeScalars.append(scalar) }
    }
    return text
  }

  /// In a Guaranteed Pod, requests equal limits, so that the sidecar preserves the QoS class.
  private func writeResources(to resources: inout JSONWriter) {
    let cpuLimit = template.cpuLimit ?? (isGuaranteed ? template.cpuRequest : nil)
    resources.object("requests") { requests in
      requests.field("cpu", isGuaranteed ? cpuLimit ?? template.cpuRequest : template.cpuRequest)
      requests.field("memory", isGuaranteed ? template.memoryLimit : template.memoryRequest)
    }
    resources.object("limits") { limits in
      if let cpuLimit { limits.field("cpu", cpuLimit) }
      limits.field("memory", template.memoryLimit)
    }
  }

  private func writeProbe(_ path: String, to probe: inout JSONWriter) {
    let path = "\(path)/\(lockID)"
    if let port {
      probe.object("httpGet") { get in
        get.field("path", path)
        get.field("port", port)
      }
    } else {
      probe.object("exec") { exec in
        exec.array("command") { list in
          for argument in [
            identity.executable, "sidecar", "check", "--probe-address", probeAddress,
            "--path", path,
          ] { list.string(argument) }
        }
      }
    }
  }

  // MARK: - Fields that are the same in every Pod

  /// The Pod's identity, from the downward API.
  private static let environment: [UInt8] = {
    let fields = [
      ("POD_UID", "metadata.uid"), ("POD_NAME", "metadata.name"),
      ("POD_NAMESPACE", "metadata.namespace"), ("NODE_NAME", "spec.nodeName"),
    ]
    var list = JSONWriter()
    list.beginArray()
    for (name, path) in fields {
      list.object { variable in
        variable.field("name", name)
        variable.object("valueFrom") { $0.object("fieldRef") { $0.field("fieldPath", path) } }
      }
    }
    list.endArray()
    return list.bytes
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
