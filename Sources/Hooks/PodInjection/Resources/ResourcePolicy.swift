package import JSON

/// What one LimitRange or ResourceQuota demands of the requests and limits of new Pods.
package struct ResourcePolicy: Sendable {
  struct Rule: Sendable {
    enum Kind {
      case defaultRequest, defaultLimit, containerMinimum, containerMaximum, containerRatio
      case podMinimum, podMaximum, podRatio
      case quotaRequests, quotaLimits
    }

    let kind: Kind
    let resource: String
    /// See ``Quantity/amount(_:of:)``. A ratio is rounded down to a whole number.
    let amount: Double
    /// The part of a quota's `amount` that existing Pods have.
    var used = 0.0
    /// The policy's ``ResourcePolicy/title``.
    let source: String
  }

  package let namespace: String
  /// The object's kind and name.
  package let title: String
  private var rules: [Rule] = []
  /// The expressions of a quota's scope selector.
  private var scopes: [JSONValue] = []

  private static let limitRangeFields: [String: [String: Rule.Kind]] = [
    "Container": [
      "defaultRequest": .defaultRequest, "default": .defaultLimit, "min": .containerMinimum,
      "max": .containerMaximum, "maxLimitRequestRatio": .containerRatio,
    ],
    "Pod": ["min": .podMinimum, "max": .podMaximum, "maxLimitRequestRatio": .podRatio],
  ]

  private init(kind: String, _ object: JSONNode) throws(JSONError) {
    namespace = try object.field("metadata", "namespace")?.string ?? ""
    title = "\(kind) \(try object.field("metadata", "name")?.string ?? "")"
  }

  /// Reads a [LimitRange](https://kubernetes.io/docs/concepts/policy/limit-range/).
  ///
  /// - Throws: If a field that is read appears twice.
  package init(limitRange object: JSONNode) throws(JSONError) {
    try self.init(kind: "LimitRange", object)
    for item in try object.field("spec", "limits")?.elements ?? [] {
      for (field, kind) in Self.limitRangeFields[try item.field("type")?.string ?? ""] ?? [:] {
        for (resource, quantity) in try item.field(field)?.members ?? [] {
          let amount =
            kind == .containerRatio || kind == .podRatio
            ? max(Quantity.value(quantity.string ?? "").rounded(.down), 1)
            : quantity.amount(of: resource)
          rules.append(Rule(kind: kind, resource: resource, amount: amount, source: title))
        }
      }
    }
  }

  /// Reads a [ResourceQuota](https://kubernetes.io/docs/concepts/policy/resource-quotas/).
  ///
  /// - Throws: If a field that is read appears twice.
  package init(quota object: JSONNode) throws(JSONError) {
    try self.init(kind: "ResourceQuota", object)
    for resource in SidecarNeeds.resources {
      let names: [String: Rule.Kind] = [
        resource: .quotaRequests, "requests.\(resource)": .quotaRequests,
        "limits.\(resource)": .quotaLimits,
      ]
      for (name, kind) in names {
        guard let hard = try object.field("status", "hard", name) else { continue }
        let used = try object.field("status", "used", name)?.amount(of: resource) ?? 0
        let amount = hard.amount(of: resource)
        rules.append(
          Rule(kind: kind, resource: resource, amount: amount, used: used, source: title))
      }
    }
    scopes = try object.field("spec")?.strings("scopes").map { ["scopeName": .string($0)] } ?? []
    for scope in try object.field("spec", "scopeSelector", "matchExpressions")?.elements ?? [] {
      scopes.append(try JSONValue(scope))
    }
  }

  /// Returns the policy as it would be in a namespace without Pods.
  package func ignoringUsage() -> ResourcePolicy {
    var policy = self
    for index in rules.indices { policy.rules[index].used = 0 }
    return policy
  }

  /// Returns the policy for one of a workload's Pods, which get equal parts of a quota.
  package func divided(among replicas: Int) -> ResourcePolicy {
    guard replicas > 1 else { return self }
    var policy = self
    for (index, rule) in rules.enumerated()
    where rule.kind == .quotaRequests || rule.kind == .quotaLimits {
      policy.rules[index] = Rule(
        kind: rule.kind, resource: rule.resource,
        amount: (rule.amount - rule.used) / Double(replicas),
        source: "\(title), divided among \(replicas) replicas,")
    }
    return policy
  }

  /// The rules that apply to a Pod.
  func rules(for pod: PodManifest) throws(JSONError) -> [Rule] {
    for scope in scopes where try !Self.matches(scope, pod) { return [] }
    return rules
  }

  private static func matches(_ scope: JSONValue, _ pod: PodManifest) throws(JSONError) -> Bool {
    switch scope["scopeName"]?.string {
    // The sidecar of a BestEffort Pod needs nothing from any quota.
    case "NotBestEffort": return true
    case "Terminating": return try pod.spec?.field("activeDeadlineSeconds") != nil
    case "NotTerminating": return try pod.spec?.field("activeDeadlineSeconds") == nil
    case "PriorityClass":
      let name = try pod.spec?.field("priorityClassName")?.string ?? ""
      let isListed = scope["values"]?.array?.contains(.string(name)) == true
      switch scope["operator"]?.string {
      case "In": return isListed
      case "NotIn": return !isListed
      case "DoesNotExist": return name.isEmpty
      default: return !name.isEmpty
      }
    default: return false
    }
  }
}

extension JSONNode {
  /// The amount of a quantity, which can be a string or a number.
  func amount(of resource: String) -> Double {
    Quantity.amount(string ?? number ?? "", of: resource)
  }
}
