import Coordination
import Core
import Kubernetes

/// One reconciliation of a key. It reads the store for each rule, and has the rule's actions performed.
struct KeyPass: RuleApplier {
  /// How long the rules share one read of the store.
  private static let recordLifetime = Duration.milliseconds(100)

  var view: KeyView
  /// Collects the due times of all rules.
  private(set) var next = Decision()
  private var plan = KeyPlan()
  private let actions: ActionPerformer
  private let time: any TimeSource

  init(_ view: KeyView, actions: ActionPerformer, time: any TimeSource) {
    self.view = view
    self.actions = actions
    self.time = time
  }

  mutating func apply(_ rule: inout some KeyRule) async {
    var decision = await decide(&rule)
    var plan = plan
    let decided = view
    await actions.perform(plan.permitted(decision.actions, view), for: &view) {
      [time] action, error in
      if error == nil {
        plan.didPerform(action)
        rule.didPerform(action, now: time.now)
      }
      guard let error = error as? KubernetesError, error.isRefusal else { return }
      decision.decideAgain(at: rule.wasRefused(action, because: error.message, decided))
    }
    self.plan = plan
    next.decideAgain(at: decision.dueAt)
  }

  private mutating func decide(_ rule: inout some KeyRule) async -> Decision {
    // A rule must not act on an old read. A failed one still counts, so that an outage costs one timeout.
    if let readAt = view.reads.readAt, time.now - readAt > Self.recordLifetime {
      view.reads.records = view.reads.records.filter { $1 == nil }
      view.reads.readAt = nil
    }
    view.now = time.now
    view.unixMilliseconds = time.unixMilliseconds
    while true {
      var attempt = rule
      do {
        let decision = try attempt.decide(view)
        rule = attempt
        return decision
      } catch {
        await read(error)
      }
    }
  }

  /// Adds the store's answer to the view, or that the request has failed. `StoreMonitor` reports an outage.
  private mutating func read(_ query: KeyView.Query) async {
    let notices = actions.writer.notices
    switch query {
    case .record(let allowsCached):
      view.reads.readAt = view.reads.readAt ?? time.now
      let record = try? await actions.store.read(
        view.key, allowsCached ? .recent : .current, deadline: actions.deadline)
      // After a failure, no other rule waits for the store again.
      view.reads.records.updateValue(record, forKey: allowsCached && record != nil)
    case .wasRefused:
      let notice = Notice(.refused, key: view.key)
      view.reads.wasRefused = .some(
        try? await notices.wasPosted(notice, deadline: actions.deadline))
    case .isPosted(let notice):
      let isPosted = try? await notices.isPosted(notice, deadline: actions.deadline)
      view.reads.notices.updateValue(isPosted, forKey: notice)
    }
  }
}
