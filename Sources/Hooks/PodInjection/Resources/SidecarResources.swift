import JSON
import PodContract

/// The sidecar's requests and limits in one Pod. They keep the Pod's
/// [QoS class](https://kubernetes.io/docs/concepts/workloads/pods/pod-qos/), and fit the
/// LimitRanges and ResourceQuotas of its namespace.
///
/// The sidecar declares each value that all of the application's containers declare, because
/// something may require it.
struct SidecarResources {
  /// One request or limit.
  private struct Value {
    /// `requests` or `limits`.
    let field: String
    let resource: String
    let amount: Double
    /// The most that the namespace allows.
    var room = Double.infinity

    var text: String { Quantity.text(amount, of: resource) }
  }

  /// What one policy leaves for the sidecar.
  private typealias Room = (amount: Double, source: String)

  /// A request that is small beside any application's, and still enough as a limit.
  private static let smallCPU = Quantity.amount("25m", of: "cpu")

  private var values: [Value] = []
  /// The Pod-level values that must grow, because a LimitRange makes the sidecar request more than
  /// they have to spare.
  private var podValues: [Value] = []
  /// What the namespace has no room for. The API server decides, and shows these with its refusal.
  private(set) var warnings: [String] = []
  /// The number of sidecars that share the remaining room: this one, and those of later hooks.
  private var shares = 1.0
  private var isScalable = false

  init() {}

  /// - Parameters:
  ///   - containers: The Pod's containers, excluding the hook's own.
  ///   - isScalable: Whether an autoscaler could add replicas. The CPU request then stays small, although
  ///     a low limit slows the sidecar's start.
  init(
    _ template: SidecarTemplate, pod: PodManifest, containers: [PodManifest.Container],
    isScalable: Bool
  ) throws(JSONError) {
    self.isScalable = isScalable
    let hooks = (pod.annotations?.members ?? []).count {
      HookIdentity.isGuardAnnotation($0.key) && $0.value.isString("true")
    }
    shares = Double(max(hooks - containers.count(where: \.isHookSidecar), 1))
    var rules: [ResourcePolicy.Rule] = []
    for policy in template.resourcePolicies { rules += try policy.rules(for: pod) }
    var usages: [ResourceUsage] = []
    for resource in Set(SidecarNeeds.resources + rules.map(\.resource)).sorted() {
      usages.append(try ResourceUsage(of: resource, pod: pod, containers: containers, rules: rules))
    }
    // These decide the QoS class. Any Pod-level value overrides the containers' values.
    let compute = usages.filter { $0.resource == "cpu" || $0.resource == "memory" }
    let isBestEffort = compute.allSatisfy { !$0.isShared && $0.isZero }
    let isGuaranteed = compute.allSatisfy { !$0.isShared && $0.isGuaranteed }
    for usage in usages {
      let isCompute = compute.contains { $0.resource == usage.resource }
      let isUsed = SidecarNeeds.resources.contains(usage.resource)
      let isDefaulted = !usage.rules(.defaultRequest, .containerRatio).isEmpty
      let isWanted =
        isCompute && !isBestEffort || isUsed && usage.applications.allSatisfy { $0.request != nil }
      guard isDefaulted || isWanted && !usage.isShared else { continue }
      // Kubernetes overcommits only the resources that the sidecar uses.
      add(
        isCompute && isBestEffort ? SidecarNeeds() : SidecarNeeds(of: usage.resource, template),
        to: usage, isRequestEqual: isCompute ? isGuaranteed : !isUsed)
    }
  }

  // MARK: - Choosing values

  /// Adds the values that are closest to `needs`.
  private mutating func add(_ needs: SidecarNeeds, to usage: ResourceUsage, isRequestEqual: Bool) {
    let (requestRoom, limitRoom) = room(in: usage)
    let spare = usage.podLevel.request.map { max($0 - (usage.total.request ?? 0), 0) } ?? .infinity
    let highestRequest = min(requestRoom.amount, (spare / shares).rounded(.down))
    let minimum = usage.amounts(.containerMinimum).max() ?? 0
    var request = max(min(needs.request, highestRequest), minimum)
    // The only limit in a Pod counts as the Pod's, and could be below its minimum.
    let mayAddLimit = usage.total.limit != nil || usage.rules(.podMinimum).isEmpty
    if needs.prefersLimit && mayAddLimit || usage.applications.allSatisfy({ $0.limit != nil })
      || !usage.rules(.defaultLimit).isEmpty
    {
      let ratio = isRequestEqual ? 1 : usage.rules(.containerRatio, .podRatio).map(\.amount).min()
      // What the sidecar takes from a quota is missing for the namespace's later Pods. Only CPU is
      // saved, because a container that exceeds another limit is stopped.
      let hasQuota = !usage.rules(.quotaRequests, .quotaLimits).isEmpty
      let isMinimal = hasQuota && usage.resource == "cpu" && !needs.prefersLimit
      var limit = isMinimal ? needs.request : needs.limit
      limit = min(limit, limitRoom.amount, ratio.map { $0 * highestRequest } ?? .infinity)
      limit = max(limit, needs.lowestLimit)
      if let ratio, isScalable, usage.resource == "cpu", !needs.prefersLimit {
        // The limit raises the request, and an autoscaler divides by the requests of all containers.
        let tenth = ((usage.running.request ?? 0) / 10).rounded(.down)
        limit = min(limit, (ratio * max(tenth, Self.smallCPU, needs.request)).rounded(.down))
      }
      limit = max(min(limit, usage.podLevel.limit ?? .infinity), minimum)
      request = max(min(request, limit), ratio.map { (limit / $0).rounded(.up) } ?? 0)
      add(Value(field: "limits", resource: usage.resource, amount: limit), within: limitRoom)
    }
    add(Value(field: "requests", resource: usage.resource, amount: request), within: requestRoom)
    guard request > spare else { return }
    let total = request + (usage.total.request ?? 0)
    podValues.append(Value(field: "requests", resource: usage.resource, amount: total))
    if total > usage.podLevel.limit ?? .infinity {
      podValues.append(Value(field: "limits", resource: usage.resource, amount: total))
    }
  }

  private mutating func add(_ value: Value, within room: Room) {
    var value = value
    value.room = room.amount
    values.append(value)
    guard value.amount > room.amount else { return }
    warnings.append(
      "\(room.source) leaves \(value.field).\(value.resource)="
        + "\(Quantity.text(room.amount, of: value.resource)) for the injected sidecar, which needs "
        + "\(value.text): raise it, or give the Pod's containers less")
  }

  /// The tightest bounds on the sidecar's request and limit.
  private func room(in usage: ResourceUsage) -> (request: Room, limit: Room) {
    func tightest(_ rules: [ResourcePolicy.Rule], beside used: Double?) -> Room {
      var room: Room = (.infinity, "")
      for rule in rules {
        var amount = rule.amount - rule.used
        if rule.kind != .containerMaximum {
          amount -= (used ?? 0) + (rule.kind == .podMaximum ? 0 : usage.overhead)
          amount = (amount / shares).rounded(.down)
        }
        // Below zero, the Pod does not fit even without a sidecar.
        if amount >= 0, amount < room.amount { room = (amount, rule.source) }
      }
      return room
    }
    // Policies count a Pod-level value instead of the containers' values.
    let requests = usage.podLevel.request == nil ? usage.rules(.podMaximum, .quotaRequests) : []
    let limits = usage.podLevel.limit == nil ? usage.rules(.podMaximum, .quotaLimits) : []
    return (
      tightest(requests, beside: usage.total.request),
      tightest(limits + usage.rules(.containerMaximum), beside: usage.total.limit)
    )
  }

  // MARK: - Writing

  /// Writes the members of a container's `resources`.
  func write(to resources: inout JSONWriter) {
    for field in ["requests", "limits"] {
      resources.object(field) { object in
        for value in values where value.field == field { object.field(value.resource, value.text) }
      }
    }
  }

  func writePodLevel(to patch: inout JSONPatch) {
    for value in podValues {
      patch.add(JSONPointer("spec", "resources", value.field, value.resource)) {
        $0.string(value.text)
      }
    }
  }

  /// Whether an existing sidecar can keep its values after other webhooks have changed the Pod.
  func accepts(_ sidecar: PodManifest.Container) throws(JSONError) -> Bool {
    for value in values {
      guard let present = try sidecar.node.field("resources", value.field, value.resource),
        present.amount(of: value.resource) <= max(value.room, value.amount)
      else { return false }
    }
    return true
  }
}
