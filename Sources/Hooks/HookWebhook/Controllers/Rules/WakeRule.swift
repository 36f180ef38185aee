import Coordination
import Core
import Kubernetes
import PodContract
import PodInjection

/// Makes refused Pods count as Pods that want their key, and wakes their controllers when they can be
/// admitted. A controller doubles its delay after each refusal, up to 16 minutes.
struct WakeRule: KeyRule {
  private struct Progress {
    /// When it is due if something is free, and when otherwise.
    var wakeAt = Duration.zero
    var verifyAt = Duration.zero
    /// How often it was woken although nothing was free.
    var probes = 0
    /// When it turned out to be gone or of an unknown kind.
    var unknownAt: Duration?
  }

  /// How often the store is read.
  private static let interval = Duration.seconds(1)
  /// Longer than the longest backoff of a controller, 1,000 seconds.
  private static let lifetime = Duration.seconds(1200)
  /// How often to confirm that a controller still lacks Pods, while nothing is free.
  private static let verificationInterval = Duration.seconds(10)
  private static let probeBackoff = Backoff(.seconds(10) ... .seconds(60))
  /// Limits the time for which the key's other rules wait.
  private static let controllersPerDecision = 32

  private var progress: [WorkloadReference: Progress] = [:]
  private var dueAt = Duration.zero
  private var noticeAt = Duration.zero

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    progress = progress.filter { view.suspects[$0.key] != nil }
    let waiting = view.suspects.compactMapValues(\.wait).filter { controller, wait in
      let lifetime = canWake(controller, wait) ? Self.lifetime : Suspect.unverifiedLifetime
      return view.now - wait.renewedAt < lifetime
    }
    guard !waiting.isEmpty, decision.hasReached(dueAt, now: view.now) else { return decision }
    dueAt = view.now + Self.interval
    decision.decideAgain(at: dueAt)
    guard let record = try view.record(allowsCached: true) else { return decision }
    let vacancies = record.vacancies(now: view.unixMilliseconds / 1000)
    // One controller for each vacancy, or else one, and the oldest first.
    let due = waiting.filter { controller, wait in
      let known = progress[controller] ?? Progress()
      return canWake(controller, wait)
        && max(vacancies > 0 ? known.wakeAt : known.verifyAt, wait.notBefore) <= view.now
    }.sorted { $0.value.since < $1.value.since }
    for (controller, wait) in due.prefix(min(max(vacancies, 1), Self.controllersPerDecision)) {
      decision.actions += try visit(controller, wait, isFree: vacancies > 0, view)
    }
    if view.now >= noticeAt, waiting.values.contains(where: \.wantsKey) {
      noticeAt = view.now + Notice.interval
      decision.actions.append(.post(Notice(.refused, key: view.key)))
    }
    return decision
  }

  /// A controller can be created again under the same name. Bare Pods have none.
  private func canWake(_ controller: WorkloadReference, _ wait: Suspect.Wait) -> Bool {
    !controller.kind.isEmpty && progress[controller]?.unknownAt.map { $0 < wait.renewedAt } ?? true
  }

  private mutating func visit(
    _ controller: WorkloadReference, _ wait: Suspect.Wait, isFree: Bool, _ view: KeyView
  ) throws(KeyView.Query) -> [KeyAction] {
    var next = progress[controller] ?? Progress()
    defer { progress[controller] = next }
    // The time between two wakes grows with the time that the controller has waited.
    let retryAt = view.now + min(max((view.now - wait.since) / 10, .seconds(2)), .seconds(8))
    next.verifyAt = isFree ? retryAt : view.now + Self.verificationInterval
    if isFree { next.wakeAt = retryAt }
    switch try view.state(of: controller) {
    case nil: return []
    case .unknown:
      next.unknownAt = view.now
      return []
    case .lacksPods(view.key, let policy?):
      if isFree || policy == .wait {
        next.verifyAt = retryAt
        return [.wake(controller)]
      }
      if wait.wantsKey { return [] }
      // The only purpose of this wake is a refusal, which shows that the key is wanted.
      next.verifyAt = view.now + Self.probeBackoff.baseDelay(forRetry: next.probes)
      next.probes += 1
      return [.wake(controller)]
    case .complete, .lacksPods:
      return view.suspects[controller].map { [.forget(controller, seenAt: $0.seenAt)] } ?? []
    }
  }
}
