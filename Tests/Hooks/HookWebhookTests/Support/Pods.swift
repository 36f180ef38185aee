import JSON
import PodContract

/// Builds Pods that have the hook's annotations by default.
enum Pods {
  static let domain = "exactly-one-pod-hook.kaidotio.github.io"
  static let grantDirectory = "/.hippocampus/exactly-one-pod-sidecar"
  static let grantMount: JSONValue = [
    "name": "exactly-one-pod-sidecar-grant", "mountPath": .string(grantDirectory), "readOnly": true,
  ]
  static let grantVolume: JSONValue = [
    "name": "exactly-one-pod-sidecar-grant", "emptyDir": ["medium": "Memory", "sizeLimit": "32Mi"],
  ]

  /// The downward API volume from which a hook's sidecar reads its Pod's state.
  static func infoVolume(of identity: HookIdentity = .exactlyOne(variant: nil)) -> JSONValue {
    let items: [JSONValue] = [
      ("guarded", "metadata.annotations['\(identity.guardAnnotation)']"),
      ("condition", "metadata.labels['\(identity.conditionLabel)']"),
    ].map { path, field in
      ["path": .string(path), "fieldRef": ["apiVersion": "v1", "fieldPath": .string(field)]]
    }
    return [
      "name": .string("\(identity.containerName)-pod"),
      "downwardAPI": ["defaultMode": 0o644, "items": .array(items)],
    ]
  }

  static func pod(
    name: String? = "app-0", key: String = "k", expiration: String = "60",
    annotations: [String: JSONValue?] = [:], labels: [String: String]? = nil,
    owner: String? = nil, spec: [String: JSONValue] = [:], variant: String? = nil
  ) -> JSONValue {
    let prefix = variant.map { "\($0).\(domain)" } ?? domain
    var notes: JSONValue = [:]
    notes["\(prefix)/exactly-one-pod"] = "true"
    notes["\(prefix)/key"] = .string(key)
    notes["\(prefix)/expiration"] = .string(expiration)
    for (name, value) in annotations {
      notes[name.contains("/") ? name : "\(prefix)/\(name)"] = value
    }
    var metadata: JSONValue = ["namespace": "demo"]
    if let name { metadata["name"] = .string(name) } else { metadata["generateName"] = "app-" }
    metadata["annotations"] = notes
    if let labels {
      metadata["labels"] = [:]
      for (name, value) in labels { metadata["labels"]?[name] = .string(value) }
    }
    if let owner {
      metadata["ownerReferences"] = [
        ["kind": "ReplicaSet", "name": .string(owner), "uid": "u", "controller": true]
      ]
    }
    var pod: JSONValue = ["kind": "Pod", "apiVersion": "v1"]
    pod["metadata"] = metadata
    pod["spec"] = ["containers": [container("app")]]
    for (name, value) in spec { pod["spec"]?[name] = value }
    return pod
  }

  /// A container whose command is `/NAME`, with the given additional fields.
  static func container(_ name: String, _ fields: [String: JSONValue] = [:]) -> JSONValue {
    var container: JSONValue = ["image": .string("example.test/\(name):1")]
    container["name"] = .string(name)
    container["command"] = [.string("/\(name)")]
    for (field, value) in fields { container[field] = value }
    return container
  }

  /// A Pod whose container `app` has the image `nginx` and no command.
  static func withoutCommand(
    _ fields: [String: JSONValue] = [:], annotations: [String: JSONValue?] = [:]
  ) -> JSONValue {
    var container: JSONValue = ["name": "app", "image": "nginx"]
    for (field, value) in fields { container[field] = value }
    return pod(annotations: annotations, spec: ["containers": [container]])
  }

  /// A Pod with one container, `app`, whose command is `/app`.
  static func app(
    _ fields: [String: JSONValue] = [:], annotations: [String: JSONValue?] = [:],
    spec: [String: JSONValue] = [:]
  ) -> JSONValue {
    pod(
      annotations: annotations,
      spec: spec.merging(["containers": [container("app", fields)]]) { given, _ in given })
  }

  /// The words that the lock webhook puts in front of a command.
  static func wrapper(
    _ options: [String] = [], mode: String = "run", container: String = "app",
    variant: String? = nil
  ) -> [String] {
    let directory = grantDirectory + (variant.map { "-\($0)" } ?? "")
    return [
      "\(directory)/pod-supervisor", mode, "--directory", directory, "--container", container,
    ]
      + options + ["--"]
  }
}
