import GrantFile
import JSON
import PodContract

/// Builds a container that shows whether the kubelet can start another, and runs nothing of its application.
/// A ``Placeholder`` and an image pre-pull container are made of these.
enum EmptyContainer {
  /// The fields in which the result can differ from the original.
  static let changedFields = removedFields + ["command", "args", "env", "envFrom", "volumeMounts"]

  /// What would wait for the application, or send clients to it.
  private static let removedFields = [
    "startupProbe", "livenessProbe", "readinessProbe", "lifecycle", "ports",
  ]
  /// The sources of variables that must exist before the Pod does. Any other may be the work of an init
  /// container that does not run, as that of a `fileKeyRef` is.
  private static let knownSources = [
    "secretKeyRef", "configMapKeyRef", "secretRef", "configMapRef",
  ]

  /// Returns the container with the image, the security context and the Secrets and ConfigMaps of `original`.
  ///
  /// - Parameter keepsRunning: Whether it runs until it is stopped. Otherwise it ends at once.
  /// - Throws: If a field appears twice.
  static func make(from original: ContainerPlan, keepsRunning: Bool, _ identity: HookIdentity)
    throws(JSONError) -> JSONValue
  {
    var container = try JSONValue(original.container.node)
    for field in removedFields { container[field] = nil }
    container["env"] = entries(of: container["env"]) { $0["valueFrom"] }
    container["envFrom"] = entries(of: container["envFrom"]) { $0 }
    let subcommand = keepsRunning ? "pause" : "prepare"
    let words = original.command.chain.words + original.command.arguments
    let isEmpty =
      words.count >= 2 && words[0].hasPrefix(HookIdentity.grantRoot)
      && words[0].hasSuffix("/" + SupervisorDirectory.programName) && words[1] == subcommand
    // Either hook may have been here already.
    if isEmpty { return container }
    container["command"] = [.string(identity.supervisorPath), .string(subcommand)]
    container["args"] =
      original.needsPIDNamespace ? .array(PIDNamespace.options.map(JSONValue.string)) : nil
    // The kubelet would create a directory for a file that an init container is to write.
    container["volumeMounts"] = container["volumeMounts"]?.array.map { mounts in
      .array(
        mounts.enumerated().map { index, mount in
          guard mount["subPath"] ?? mount["subPathExpr"] != nil else { return mount }
          let path = JSONValue.string("\(HookIdentity.grantRoot)volume-\(index)")
          return ["name": mount["name"] ?? "", "mountPath": path, "readOnly": true]
        })
    }
    return container
  }

  /// Returns the entries of `env` or `envFrom` that have a known source, or nil if there are none.
  private static func entries(of list: JSONValue?, source: (JSONValue) -> JSONValue?) -> JSONValue?
  {
    let kept = (list?.array ?? []).filter { entry in
      knownSources.contains { source(entry)?[$0] != nil }
    }
    return kept.isEmpty ? nil : .array(kept)
  }
}
