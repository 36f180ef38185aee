import JSON

/// Finds the one architecture to which a Pod's `nodeSelector` or required node affinity restricts it.
enum NodeArchitecture {
  private static let labels = ["kubernetes.io/arch", "beta.kubernetes.io/arch"]

  /// Returns a name such as `arm64`, or nil if the Pod can run on several.
  static func selected(by pod: PodManifest) throws(JSONError) -> String? {
    for label in labels {
      if let name = try pod.spec?.field("nodeSelector", label)?.string { return name }
    }
    let required = try pod.spec?.field("affinity", "nodeAffinity")?
      .field("requiredDuringSchedulingIgnoredDuringExecution", "nodeSelectorTerms")
    // A node must match one term, and all expressions of that.
    var names: Set<String> = []
    for term in required?.elements ?? [] {
      guard let allowed = try allowed(by: term) else { return nil }
      names.formUnion(allowed)
    }
    return names.count == 1 ? names.first : nil
  }

  /// Returns nil if the term allows any.
  private static func allowed(by term: JSONNode) throws(JSONError) -> Set<String>? {
    var allowed: Set<String>?
    for expression in try term.field("matchExpressions")?.elements ?? [] {
      guard labels.contains(try expression.field("key")?.string ?? ""),
        try expression.field("operator")?.string == "In"
      else { continue }
      let values = Set(try expression.strings("values"))
      allowed = allowed?.intersection(values) ?? values
    }
    return allowed
  }
}
