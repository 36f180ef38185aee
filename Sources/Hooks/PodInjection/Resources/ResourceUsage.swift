import JSON

/// What a Pod without this hook's sidecar requests and limits of one resource, with the defaults
/// of its namespace. The units are those of ``Quantity/amount(_:of:)``.
struct ResourceUsage {
  struct Amounts {
    var request: Double?
    var limit: Double?
  }

  let resource: String
  /// The values in the Pod's `spec.resources`.
  let podLevel: Amounts
  /// The values of each container that does not belong to a hook.
  private(set) var applications: [Amounts] = []
  /// The most that the containers need at one time.
  private(set) var total = Amounts()
  /// What the containers need that keep running.
  private(set) var running = Amounts()
  /// What the Pod's runtime class adds.
  let overhead: Double
  private let allRules: [ResourcePolicy.Rule]

  init(
    of resource: String, pod: PodManifest, containers: [PodManifest.Container],
    rules: [ResourcePolicy.Rule]
  ) throws(JSONError) {
    self.resource = resource
    allRules = rules.filter { $0.resource == resource }
    podLevel = try Self.amounts(of: resource, in: pod.spec)
    overhead = try pod.spec?.field("overhead", resource)?.amount(of: resource) ?? 0
    for container in containers {
      var own = try Self.amounts(of: resource, in: container.node)
      own.request = own.request ?? own.limit ?? amounts(.defaultRequest).max()
      own.limit = own.limit ?? amounts(.defaultLimit).max()
      if !container.isHookSidecar, try !container.isHookHelper() { applications.append(own) }
      let sum = Self.combine(running, own, +)
      total = Self.combine(total, sum, max)
      if try !container.runsToCompletion() { running = sum }
    }
  }

  /// Whether the Pod has a value of its own, which its containers share.
  var isShared: Bool { podLevel.request != nil || podLevel.limit != nil }
  var isZero: Bool { applications.allSatisfy { $0.request ?? 0 == 0 && $0.limit ?? 0 == 0 } }
  var isGuaranteed: Bool { applications.allSatisfy { $0.limit ?? 0 > 0 && $0.request == $0.limit } }

  /// The namespace's rules for this resource.
  func rules(_ kinds: ResourcePolicy.Rule.Kind...) -> [ResourcePolicy.Rule] {
    allRules.filter { kinds.contains($0.kind) }
  }

  func amounts(_ kind: ResourcePolicy.Rule.Kind) -> [Double] { rules(kind).map(\.amount) }

  private static func amounts(of resource: String, in owner: JSONNode?) throws(JSONError) -> Amounts
  {
    Amounts(
      request: try owner?.field("resources", "requests", resource)?.amount(of: resource),
      limit: try owner?.field("resources", "limits", resource)?.amount(of: resource))
  }

  private static func combine(
    _ left: Amounts, _ right: Amounts, _ operation: (Double, Double) -> Double
  ) -> Amounts {
    Amounts(
      request: left.request.map { operation($0, right.request ?? 0) } ?? right.request,
      limit: left.limit.map { operation($0, right.limit ?? 0) } ?? right.limit)
  }
}
