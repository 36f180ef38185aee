import JSON
import Kubernetes
import PodContract

/// The strategy that a Deployment's owner wants, and the patch that replaces or restores it.
///
/// While the webhook has replaced it, an annotation keeps the owner's.
struct DeploymentStrategy {
  /// A Deployment is available with `replicas` minus `maxUnavailable` Pods, and Helm 3 waits for no
  /// more. So only this strategy both stops a single Pod first and requires its replacement.
  static let recreate: JSONValue = ["type": "Recreate"]
  /// Stops one old Pod before it creates a new one.
  static let stopFirst: JSONValue = [
    "type": "RollingUpdate", "rollingUpdate": ["maxSurge": 0, "maxUnavailable": 1],
  ]

  let wanted: JSONValue
  /// The webhook's earlier replacement, if the rollout with that has not finished.
  let unfinished: JSONValue?
  private let sent: JSONValue
  private let annotations: JSONNode?
  private let name: String

  /// Reads a request to create or update a Deployment. Each field that still has the webhook's value gets
  /// the saved one, unless the manifest now states that value.
  ///
  /// - Returns: Nil if the Deployment has no strategy, which the API server's defaults rule out.
  /// - Throws: If a field that it reads appears twice.
  init?(_ request: AdmissionRequest, _ identity: HookIdentity) throws(JSONError) {
    guard let deployment = request.object else { return nil }
    let old = request.oldObject
    guard let node = try deployment.field("spec", "strategy") else { return nil }
    name = identity.savedStrategyAnnotation
    sent = try JSONValue(node)
    annotations = try deployment.field("metadata", "annotations")
    let stored = try old?.field("spec", "strategy").map(JSONValue.init)
    guard let old, let text = try old.field("metadata", "annotations", name)?.string,
      let saved = try? JSONValue(parsing: text), saved["type"] == "RollingUpdate",
      stored == Self.recreate || stored == Self.stopFirst
    else {
      wanted = Self.merged(sent, into: stored)
      unfinished = nil
      return
    }
    unfinished = Self.hasRolledOut(old) ? nil : stored
    func isStated(_ path: String...) throws(JSONError) -> Bool {
      try Self.manifest(of: deployment, states: path, appliedBy: request.fieldManager)
    }
    var wanted = Self.merged(sent, into: stored)
    if sent == Self.recreate, stored == sent, try !isStated("type") { wanted = saved }
    for name in ["maxSurge", "maxUnavailable"] {
      guard let limit = sent["rollingUpdate"]?[name], sent["type"] == "RollingUpdate",
        limit == stored?["rollingUpdate"]?[name], try !isStated("rollingUpdate", name)
      else { continue }
      wanted["rollingUpdate"]?[name] = saved["rollingUpdate"]?[name]
    }
    self.wanted = wanted
  }

  /// Whether a part of ``wanted`` comes from the annotation.
  var isSaved: Bool { wanted["rollingUpdate"] != sent["rollingUpdate"] && wanted != Self.recreate }

  /// Whether all Pods of a Deployment have its present template.
  static func hasRolledOut(_ deployment: JSONNode) -> Bool {
    func count(_ section: String, _ name: String) -> Int {
      (try? deployment.field(section, name))?.integer ?? 0
    }
    // With `Recreate`, only a new Pod shows that no old one is terminating.
    return count("status", "observedGeneration") == count("metadata", "generation")
      && count("status", "updatedReplicas") == count("status", "replicas")
      && count("status", "replicas") > 0
  }

  /// Returns the patch that sets a replacement, or the owner's strategy if that is nil.
  func patch(setting replacement: JSONValue?) -> JSONPatch {
    var patch = JSONPatch()
    if replacement ?? wanted != sent {
      patch.replace(JSONPointer("spec", "strategy"), (replacement ?? wanted).write)
    }
    let pointer = JSONPointer("metadata", "annotations", name)
    let present = try? annotations?.field(name)?.string
    let text = String(decoding: wanted.encoded, as: UTF8.self)
    if replacement == nil {
      if present != nil { patch.remove(pointer) }
    } else if present != text {
      if annotations?.isObject != true {
        patch.add(JSONPointer("metadata", "annotations")) { $0.object { _ in } }
      }
      patch.add(pointer) { $0.string(text) }
    }
    return patch
  }

  /// Server-side apply merges a manifest with what this webhook wrote. That can give `Recreate`
  /// with `rollingUpdate`, which is invalid. The part that the update adds is the one that is meant.
  private static func merged(_ sent: JSONValue, into stored: JSONValue?) -> JSONValue {
    guard sent["type"] == "Recreate", let limits = sent["rollingUpdate"], let stored else {
      return sent
    }
    return stored["type"] == "Recreate"
      ? ["type": "RollingUpdate", "rollingUpdate": limits] : recreate
  }

  /// Whether this server-side apply, or the last client-side one, gives a field of the strategy its value.
  private static func manifest(
    of deployment: JSONNode, states path: [String], appliedBy manager: String?
  ) throws(JSONError) -> Bool {
    func value(in root: JSONNode?, prefix: String = "") -> JSONValue? {
      let node = (["spec", "strategy"] + path).reduce(root) { try? $0?.field(prefix + $1) }
      return node.flatMap { try? JSONValue($0) }
    }
    let metadata = try deployment.field("metadata")
    for entry in try metadata?.field("managedFields")?.elements ?? []
    where try entry.field("manager")?.string == manager {
      let isOwned = value(in: try entry.field("fieldsV1"), prefix: "f:") != nil
      if isOwned, try entry.field("operation")?.string == "Apply" { return true }
    }
    let name = "kubectl.kubernetes.io/last-applied-configuration"
    let text = try metadata?.field("annotations", name)?.string ?? ""
    return value(in: try? JSONDocument(parsing: Array(text.utf8)).root) == value(in: deployment)
  }
}
