import JSON

/// The metadata of a ``ModelJob`` or a ``ModelPod``. Its name is also its UID.
struct ModelMetadata {
  static let requeuedAt = "hippocampus.kaidotio.github.io/requeued-at"

  var version = 0
  var creationTimestamp = ""
  var labels: [String: String] = [:]
  var annotations: [String: String] = [:]

  /// Applies the `metadata` of a merge patch.
  mutating func merge(_ patch: JSONValue?) {
    for (name, value) in patch?["labels"]?.object?.members ?? [] { labels[name] = value.string }
    for (name, value) in patch?["annotations"]?.object?.members ?? [] {
      annotations[name] = value.string
    }
  }

  func json(name: String, namespace: String, adding others: JSONValue = [:]) -> JSONValue {
    var json: JSONValue = [
      "name": .string(name), "uid": .string(name), "namespace": .string(namespace),
      "resourceVersion": .string(String(version)), "labels": [:], "annotations": others,
    ]
    json["creationTimestamp"] = .string(creationTimestamp)
    for (name, value) in labels { json["labels"]?[name] = .string(value) }
    for (name, value) in annotations { json["annotations"]?[name] = .string(value) }
    return json
  }
}
