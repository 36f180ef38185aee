import FoundationEssentials
package import JSON
import Yams

/// A Deployment, Job or Pod from a manifest file.
package struct Manifest: Sendable {
  package enum Kind: String, Sendable {
    case deployment = "Deployment"
    case job = "Job"
    case pod = "Pod"
  }

  package let kind: Kind
  package let name: String
  package let namespace: String
  /// The whole object as written.
  package let object: JSONValue
  /// The owner of the Pods: the ReplicaSet of a Deployment or the Job.
  let owner: Owner?

  /// A Pod's controlling owner.
  struct Owner: Sendable {
    let apiVersion: String
    let kind: String
    let name: String
    let uid: String
  }

  /// Wraps a Kubernetes object. `defaultNamespace` applies if it has no namespace.
  package init(_ object: JSONValue, defaultNamespace: String = "default") throws {
    guard let kindName = object["kind"]?.string, let kind = Kind(rawValue: kindName) else {
      throw LocalKubeletError(
        .manifest, "kind must be Deployment, Job or Pod, not \(object["kind"]?.string ?? "missing")"
      )
    }
    guard let metadata = object["metadata"], let name = metadata["name"]?.string else {
      throw LocalKubeletError(.manifest, "a \(kindName) needs metadata.name")
    }
    self.kind = kind
    self.name = name
    self.object = object
    namespace = metadata["namespace"]?.string ?? defaultNamespace
    owner =
      switch kind {
      case .deployment:
        Owner(
          apiVersion: "apps/v1", kind: "ReplicaSet", name: "\(name)-\(RandomName.suffix(10))",
          uid: RandomName.uid())
      case .job:
        Owner(apiVersion: "batch/v1", kind: "Job", name: name, uid: RandomName.uid())
      case .pod: nil
      }
    guard template["spec"]?["containers"]?.array?.isEmpty == false else {
      throw LocalKubeletError(.manifest, "\(kindName) \(name) has no containers")
    }
  }

  /// The object that describes the Pods: `spec.template`, or the Pod itself.
  private var template: JSONValue {
    kind == .pod ? object : object["spec"]?["template"] ?? .null
  }

  /// An annotation of the Pods.
  package func annotation(_ key: String) -> String? {
    template["metadata"]?["annotations"]?[key]?.string
  }

  /// The Pod as the API server shows it to admission: no uid, and no name if one is generated.
  package func makePod() -> JSONValue {
    var metadata: JSONValue = ["namespace": .string(namespace)]
    for key in ["labels", "annotations", "finalizers"] {
      if let value = template["metadata"]?[key] { metadata[key] = value }
    }
    if let owner {
      metadata["generateName"] = .string("\(owner.name)-")
      metadata["ownerReferences"] = [
        [
          "apiVersion": .string(owner.apiVersion), "kind": .string(owner.kind),
          "name": .string(owner.name), "uid": .string(owner.uid), "controller": true,
          "blockOwnerDeletion": true,
        ]
      ]
      addControllerLabels(of: owner, to: &metadata)
    } else {
      metadata["name"] = .string(name)
    }
    return [
      "kind": "Pod", "apiVersion": "v1", "metadata": metadata,
      "spec": template["spec"] ?? .null, "status": [:],
    ]
  }

  private func addControllerLabels(of owner: Owner, to metadata: inout JSONValue) {
    var labels = metadata["labels"] ?? [:]
    if kind == .job {
      labels["batch.kubernetes.io/controller-uid"] = .string(owner.uid)
      labels["batch.kubernetes.io/job-name"] = .string(name)
    } else {
      labels["pod-template-hash"] = .string(String(owner.name.dropFirst(name.count + 1)))
    }
    metadata["labels"] = labels
  }

  // MARK: - YAML

  /// Reads all Deployments, Jobs and Pods of a YAML text with any number of documents; other
  /// kinds are skipped.
  package static func all(parsing yaml: String) throws -> [Manifest] {
    var manifests: [Manifest] = []
    do {
      for node in try Yams.compose_all(yaml: yaml) {
        let object = try JSONValue(yaml: node)
        guard let kind = object["kind"]?.string, Kind(rawValue: kind) != nil else { continue }
        manifests.append(try Manifest(object))
      }
    } catch let error as YamlError {
      throw LocalKubeletError(.manifest, "not valid YAML: \(error)")
    }
    return manifests
  }

  /// Reads the manifests of a file, whose text `rewrite` may change first.
  package static func all(
    inFile path: String, rewrite: (String) -> String = { $0 }
  ) throws -> [Manifest] {
    guard let text = try? String(contentsOfFile: path, encoding: .utf8) else {
      throw LocalKubeletError(.manifest, "cannot read the manifest \(path)")
    }
    return try all(parsing: rewrite(text))
  }
}

extension JSONValue {
  /// What kubectl would send for a YAML node: quoted scalars are strings, plain ones are resolved.
  init(yaml node: Node) throws {
    switch node {
    case .mapping(let mapping):
      var object = JSONObject()
      for (key, value) in mapping {
        guard case .scalar(let name) = key else {
          throw LocalKubeletError(.manifest, "a key is not a string")
        }
        object[name.string] = try JSONValue(yaml: value)
      }
      self = .object(object)
    case .sequence(let sequence):
      self = .array(try sequence.map { try JSONValue(yaml: $0) })
    case .scalar(let scalar):
      self =
        scalar.style == .plain || scalar.style == .any
        ? JSONValue(plainScalar: scalar.string) : .string(scalar.string)
    case .alias:
      throw LocalKubeletError(.manifest, "YAML aliases are not supported")
    }
  }

  private init(plainScalar text: String) {
    switch text {
    case "", "~", "null": self = .null
    case "true": self = .bool(true)
    case "false": self = .bool(false)
    default:
      if let integer = Int(text) {
        self = .number(String(integer))
      } else if text.first?.isNumber == true, let number = Double(text), number.isFinite {
        self = .number(number.description)
      } else {
        self = .string(text)
      }
    }
  }
}
