package import JSON

/// Finds the ConfigMaps and Secrets from which a Pod takes its settings.
package enum SettingsObjects {
  /// Returns them as `ConfigMap NAME` and `Secret NAME`. Pull Secrets do not count.
  ///
  /// - Parameter spec: The `spec` of a Pod or of a template.
  /// - Throws: `JSONError` if a field that it reads appears twice.
  package static func names(in spec: JSONNode?) throws(JSONError) -> Set<String> {
    var sources: [JSONNode] = []
    for volume in try spec?.field("volumes")?.elements ?? [] {
      sources.append(volume)
      sources += try volume.field("projected", "sources")?.elements ?? []
    }
    for list in ["initContainers", "containers"] {
      for container in try spec?.field(list)?.elements ?? [] {
        sources += try container.field("envFrom")?.elements ?? []
        for variable in try container.field("env")?.elements ?? [] {
          if let source = try variable.field("valueFrom") { sources.append(source) }
        }
      }
    }
    var names: Set<String> = []
    for source in sources {
      for (field, reference) in source.members {
        guard let kind = kinds[field] else { continue }
        for key in ["name", "secretName"] {
          if let name = try reference.field(key)?.string { names.insert("\(kind) \(name)") }
        }
      }
    }
    return names
  }

  /// The kind to which each field of a volume or a variable refers.
  private static let kinds = [
    "configMap": "ConfigMap", "configMapRef": "ConfigMap", "configMapKeyRef": "ConfigMap",
    "secret": "Secret", "secretRef": "Secret", "secretKeyRef": "Secret",
  ]
}
