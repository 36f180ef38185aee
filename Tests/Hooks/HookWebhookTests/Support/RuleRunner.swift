import Coordination
import HookStatus
import JSON
import Kubernetes
import PodContract

@testable import HookController
@testable import HookFacts

/// Applies one rule to a key whose Pods, store and API server the test describes.
struct RuleRunner<Rule: KeyRule> {
  static var key: NamespacedKey { NamespacedKey(namespace: "demo", key: "k") }

  var rule: Rule
  var view: KeyView
  /// Nil while the store is unavailable.
  var record: KeyRecord? = KeyRecord(held: [])
  /// Nil while the API server is unavailable, here and below.
  var isGone: Bool? = true
  var hasObsoleteCA: Bool? = false
  var isServing = false
  var unguardedPods: UnguardedPods? = .init()
  var warning: String?
  var volumeNode: Lookup.Answer = .no
  /// The unguarded Pods of the workloads with these names, in place of ``unguardedPods``.
  var unguardedPodsOf: [String: UnguardedPods] = [:]
  var unsafeVolume: Lookup.Answer = .no
  var disks: Lookup.Answer = .unknown
  /// The subjects of the leader's notices in the store, such as the revisions that have failed.
  var failures: Set<String> = []
  /// Whether the store has the notice `refused`.
  var wasRefused = false
  /// Whether the API server never responds to a lookup.
  var isHanging = false
  /// The descriptions of the actions that fail.
  var failing: Set<String> = []
  private(set) var queries: [KeyView.Query] = []
  private(set) var lookups: [Lookup] = []
  private(set) var dueAt: Duration?
  /// The last reports, by namespace.
  private(set) var reports: [String: KeyStatus] = [:]

  init(_ rule: Rule, _ pods: [ManagedPod] = [], resource: ResourceKind = .lock) {
    self.rule = rule
    view = KeyView(key: Self.key, resource: resource, now: .zero, leaderSince: .zero, pods: pods)
  }

  /// Decides, and again after each answer to a lookup. Returns the descriptions of the other actions.
  @discardableResult
  mutating func decide(at seconds: Double? = nil) -> [String] {
    if let seconds { view.now = .seconds(seconds) }
    var log: [String] = []
    repeat {
      let decision = decideOnce()
      dueAt = decision.dueAt
      view.deletedPods = []
      view.reads = .init()
      view.answers = [:]
      for action in decision.actions {
        if case .lookUp(let lookup) = action {
          lookups.append(lookup)
          if !isHanging { view.answers[lookup] = answer(lookup) }
          continue
        }
        if !failing.contains(action.summary) { rule.didPerform(action, now: view.now) }
        if case .post(let notice) = action, [.failed, .incumbent].contains(notice.kind) {
          failures.insert(notice.subject)
        }
        if case .setStatus(let next) = action { reports = next }
        log.append(action.summary)
      }
    } while !view.answers.isEmpty
    return log
  }

  private mutating func decideOnce() -> Decision {
    while true {
      var attempt = rule
      do {
        let decision = try attempt.decide(view)
        rule = attempt
        return decision
      } catch {
        answer(error)
      }
    }
  }

  /// Decides now, and then only when the rule asks to. Returns `SECOND: ACTION` for each action.
  mutating func run(until seconds: Double) -> [String] {
    var log: [String] = []
    while true {
      let second = view.now.components.seconds
      log += decide().map { "\(second): \($0)" }
      guard let dueAt, dueAt <= .seconds(seconds) else { break }
      view.now = max(dueAt, view.now + .milliseconds(10))
    }
    view.now = .seconds(seconds)
    return log
  }

  private mutating func answer(_ query: KeyView.Query) {
    queries.append(query)
    switch query {
    case .record(let allowsCached): view.reads.records.updateValue(record, forKey: allowsCached)
    case .wasRefused: view.reads.wasRefused = wasRefused
    case .isPosted(let notice):
      view.reads.notices.updateValue(
        record == nil ? nil : failures.contains(notice.subject), forKey: notice)
    }
  }

  private func answer(_ lookup: Lookup) -> Lookup.Answer {
    switch lookup {
    case .isGone: isGone.map { $0 ? .yes : .no } ?? .unknown
    case .hasObsoleteCA: hasObsoleteCA.map { $0 ? .yes : .no } ?? .unknown
    case .unguardedPods(let workload):
      (unguardedPodsOf[workload.name] ?? unguardedPods).map(Lookup.Answer.pods) ?? .unknown
    case .isServing: isServing ? .yes : .no
    case .volumeNode: volumeNode
    case .unsafeVolume: unsafeVolume
    case .sharedSettings: .names(["ConfigMap settings"])
    case .disks: disks
    case .warning: warning.map(Lookup.Answer.message) ?? .no
    }
  }
}

extension KeyRecord {
  /// Creates a record from the names of Pods. A claim's token is the name of its Pod.
  init(
    held: [String], claimed: [String] = [], waiting: [String] = [], length: Int = 1,
    issuer: String? = nil, expiresAt: Duration? = nil, since: Int = 0
  ) {
    func holder(_ name: String, isBound: Bool = true) -> Holder {
      var holder = Holder(pod: name, podUID: isBound ? "uid-\(name)" : nil, since: since)
      holder.issuer = issuer
      return holder
    }
    self.init(
      grants: held.map { Grant(token: Token("token-\($0)"), holder: holder($0)) }
        + claimed.map { Grant(token: Token($0), holder: holder($0, isBound: false)) },
      waiters: waiting.map { holder($0) }, length: length, expiresAt: expiresAt)
  }
}

extension ManagedPod {
  init(_ pod: KubernetesPod) throws { self = try WatchedPods.managed(pod) }

  /// A Pod on `node-1` whose containers run. Its claim's token is its name.
  static func running(
    _ name: String = "a", owner: String? = "ReplicaSet/web-1", holds: Bool = true,
    isStandbyReady: Bool = false, isBeingDeleted: Bool = false, condition: PodCondition? = nil,
    edit: (inout JSONValue) -> Void = { _ in }
  ) throws -> ManagedPod {
    try ManagedPod(
      WatchedPods.pod(
        name, claim: Token(name), standby: isStandbyReady ? "ready" : "unready",
        isReady: holds || isStandbyReady, isLabeled: holds && isStandbyReady,
        isBeingDeleted: isBeingDeleted
      ) { pod in
        if let owner = owner.map({ WorkloadReference($0, in: "demo") }) {
          pod["metadata"]?["ownerReferences"] = [
            ["kind": .string(owner.kind), "name": .string(owner.name), "controller": true]
          ]
        }
        pod["metadata"]?["labels"]?[WatchedPods.identity.conditionLabel] = condition.map {
          .string($0.rawValue)
        }
        edit(&pod)
      })
  }
}

extension ManagedPod {
  /// A Pod of the ReplicaSet `web-REVISION` whose application is guarded.
  static func ofRevision(
    _ revision: Int, _ name: String, isReady: Bool = false, capacity: Int = 1,
    application: WatchedPods.Report = .running, condition: PodCondition? = nil,
    of deployment: String = "web", isGated: Bool = false, isPlaceholder: Bool = false,
    hasCrashed: Bool = false, isBeingDeleted: Bool = false,
    edit: (inout JSONValue) -> Void = { _ in }
  ) throws -> ManagedPod {
    let identity = WatchedPods.identity
    let settings = SidecarSettings(
      key: NamespacedKey(namespace: "demo", key: "k"), token: Token(name),
      terms: .permit(PermitTerms(length: capacity)))
    return try running(
      name, owner: "ReplicaSet/\(deployment)-\(revision)", holds: isReady,
      isBeingDeleted: isBeingDeleted, condition: isGated ? .deferred : condition
    ) {
      $0["spec"]?["initContainers"] = [
        ["name": .string(identity.containerName), "args": .words(settings.containerArguments)]
      ]
      $0["spec"]?["containers"] = [["name": "app", "command": [.string(identity.supervisorPath)]]]
      var status = application.status("app")
      if hasCrashed { status["lastState"] = ["terminated": ["exitCode": 1]] }
      $0["status"]?["containerStatuses"] = [status]
      $0["status"]?["conditions"] = [
        ["type": "Initialized", "status": "True"],
        ["type": "Ready", "status": isReady ? "True" : "False"],
      ]
      if isPlaceholder { $0["metadata"]?["annotations"]?[identity.placeholderAnnotation] = "true" }
      if isGated {
        $0["spec"]?["schedulingGates"] = [["name": .string(identity.queueLabel)]]
        $0["spec"]?["nodeName"] = nil
        $0["status"] = ["phase": "Pending"]
      }
      edit(&$0)
    }
  }
}

extension KeyAction {
  /// A few words that tests compare.
  var summary: String {
    switch self {
    case .release(_, let pod, _): "release \(pod.name)"
    case .collectClaims: "collect claims"
    case .post(let notice): "post \(notice.kind)"
    case .revokeCredentials(let pod): "revoke \(pod.name)"
    case .setHolderLabel(let pod, let isHolder): (isHolder ? "+" : "-") + pod.name
    case .direct(let pod, .run): "\(pod.name) is normal"
    case .direct(let pod, .yield(let reason)): "\(pod.name) is \(reason.condition.rawValue)"
    case .direct(let pod, .schedule(let placement)): "schedule \(pod.name) \(placement)"
    case .direct(let pod, .delete(.deadNode)): "evict \(pod.name)"
    case .direct(let pod, .delete(.deadNodeForced)): "force out \(pod.name)"
    case .direct(let pod, .delete(.outdatedInJob)): "fail \(pod.name)"
    case .direct(let pod, .delete(.stuckTerminating)): "orphan \(pod.name)"
    case .direct(let pod, .delete): "delete \(pod.name)"
    case .remind(let pod): "remind \(pod.name)"
    case .markAvailable(let replicaSet, let revision): "mark \(replicaSet.name) as \(revision)"
    case .removeDiskGate(let pod, let nodes): "ungate \(pod.name), not on \(nodes.sorted())"
    case .fenceDisks(let pod, let node): "fence the disks of \(pod.name) on \(node)"
    case .releaseDisks(let disks, let node): "release \(disks.sorted()) from \(node)"
    case .wake(let controller): "wake \(controller.name)"
    case .lookUp: "look up"
    case .report(let pod, let kind): "\(pod.name) \("\(kind)".prefix { $0 != "(" })"
    case .join(_, let holder): "place for \(holder.pod)"
    case .leave: "leave"
    case .setLength(let length): "length \(length)"
    case .setState(let entry, let state, _):
      "\(entry.reference.name) is \(state?.rawValue ?? "timed")"
    case .dequeue(let job): "dequeue \(job.reference.name)"
    case .clearStartTime(let job): "clear \(job.reference.name)"
    case .publish(let event): "\(event.pod.name) \(event.reason)"
    case .reportStart(let entry, _): "\(entry.reference.name) CannotStart"
    case .reportRollout(let deployment, let problem):
      deployment.reference.name + " "
        + Wording(key: deployment.key, namespace: "demo").event(about: deployment, problem).reason
    case .setStatus(let reports):
      reports.isEmpty
        ? "no report"
        : reports.map { "\($0) is \($1.state.rawValue)" }.sorted().joined(separator: ", ")
    case .export(_, let values):
      values.isEmpty
        ? "no series"
        : values.map { [$0.key, $0.outcome, "\($1)"].compactMap(\.self).joined(separator: " ") }
          .sorted().joined(separator: ", ")
    }
  }
}
