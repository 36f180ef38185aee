import Coordination
import CoreMetrics
import JSON
import Kubernetes
import Logging
import ServiceLifecycle
import Synchronization

/// Frees what Pods hold as soon as it is proven that they have stopped, in the one replica of the
/// webhook that is elected.
///
/// Sidecars give back what they hold by themselves. This is for those that could not: killed, or never
/// started. What is not proven (a forced deletion, a lost node, the garbage collection of Pods) waits
/// until the lease ends.
final class PodReaper: Service {
  let client: KubernetesClient
  let identity: HookIdentity
  let holdings: any Holdings
  /// Deletes those that run while another holds their lock; nil: nobody is deleted.
  let usurpedLocks: (any LockStore)?
  let leadership: Leadership
  let events: PodEvents
  let metrics: ReaperMetrics
  let time: any MonotonicTime
  let logger: Logger

  init(
    client: KubernetesClient, identity: HookIdentity, holdings: any Holdings,
    usurpedLocks: (any LockStore)?, leadership: Leadership, events: PodEvents,
    metrics: ReaperMetrics, time: any MonotonicTime, logger: Logger
  ) {
    self.client = client
    self.identity = identity
    self.holdings = holdings
    self.usurpedLocks = usurpedLocks
    self.leadership = leadership
    self.events = events
    self.metrics = metrics
    self.time = time
    self.logger = logger
  }

  private static let tick = Duration.seconds(1)

  func run() async throws {
    metrics.leading.record(0)
    try? await cancelWhenGracefulShutdown {
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { try await self.events.run() }
        group.addTask { try await self.leadership.run { try await self.lead() } }
        defer { group.cancelAll() }
        try await group.next()
      }
    }
  }

  private func lead() async throws {
    metrics.leading.record(1)
    defer {
      metrics.leading.record(0)
      metrics.pods.record(0)
    }
    let term = ReaperTerm(self)
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { try await term.watch() }
      group.addTask { try await term.stopped.run() }
      group.addTask {
        while true {
          try await self.time.sleep(for: Self.tick)
          term.reportWaiting()
        }
      }
      if let locks = usurpedLocks { group.addTask { try await term.deleteUsurped(by: locks) } }
      defer { group.cancelAll() }
      try await group.next()
    }
  }
}

/// What a replica knows while it leads.
private final class ReaperTerm: Sendable {
  let stopped: StoppedPods
  private let reaper: PodReaper
  private let reports: PodReports
  private let ledger: Mutex<PodLedger>

  init(_ reaper: PodReaper) {
    self.reaper = reaper
    let reports = PodReports(noun: reaper.holdings.noun)
    self.reports = reports
    ledger = Mutex(PodLedger(reaper.identity))
    let (client, logger) = (reaper.client, reaper.logger)
    let (metrics, events) = (reaper.metrics, reaper.events)
    stopped = StoppedPods(
      reaper.holdings, isGone: { try await !client.hasPod($0.reference) }, time: reaper.time,
      logger: logger
    ) { pod, wasHolding in
      // Most have given it back themselves, or had it taken by a leader before this one.
      guard wasHolding else { return }
      metrics.released(.init(pod.stage))
      logger.notice(
        "freed what a stopped Pod held",
        metadata: ["key": "\(pod.key)", "pod": "\(pod.reference.name)"])
      events.report(reports.event(pod, .released))
    }
  }

  func watch() async throws {
    let time = reaper.time
    let watch = PodWatch(
      reaper.client, PodSelection(label: "\(reaper.identity.managedLabel)=true"),
      time: .init(time), logger: reaper.logger,
      onFailure: { [metrics = reaper.metrics] in metrics.watchFailures.increment() })
    try await watch.run { change in
      do throws(JSONError) {
        let (steps, count) = try self.ledger.withLock { ledger throws(JSONError) in
          (try ledger.take(change, now: time.now), ledger.count)
        }
        self.reaper.metrics.pods.record(count)
        for step in steps {
          switch step {
          case .release(let pod): self.stopped.add(pod)
          case .report(let pod, let occurrence):
            self.reaper.events.report(self.reports.event(pod, occurrence))
          }
        }
      } catch {
        self.reaper.logger.warning("a Pod cannot be read", metadata: ["reason": "\(error)"])
      }
    }
  }

  func reportWaiting() {
    let now = reaper.time.now
    for pod in ledger.withLock({ $0.waiting(now: now) }) {
      reaper.events.report(reports.event(pod, .waiting))
    }
  }

  func deleteUsurped(by locks: any LockStore) async throws {
    let time = reaper.time
    let deletion = UsurpedPodDeletion(
      client: reaper.client, identity: reaper.identity, locks: locks, time: time)
    var usurped = UsurpedPods()
    while true {
      try await time.sleep(for: UsurpedPods.interval)
      let rivals = ledger.withLock { $0.rivals() }
      let found = await usurped.find(rivals, now: time.now) { await deletion.owner(of: $0) }
      for pod in found where await !delete(pod, deletion) { usurped.doubt(pod, now: time.now) }
    }
  }

  /// - Returns: false if it is to be looked at again.
  private func delete(_ pod: ManagedPod, _ deletion: UsurpedPodDeletion) async -> Bool {
    let place: Logger.Metadata = ["key": "\(pod.key)", "pod": "\(pod.reference.name)"]
    do throws(KubernetesError) {
      guard try await deletion.delete(pod) else { return false }
      reaper.metrics.usurped.increment()
      reaper.events.report(reports.event(pod, .lost))
      reaper.logger.warning("deleted a Pod that ran while another held its lock", metadata: place)
      return true
    } catch {
      reaper.logger.error(
        "a Pod runs while another holds its lock, and cannot be deleted",
        metadata: place.merging(["reason": "\(error)"]) { $1 })
      // Without the right to delete Pods it stays so: once is enough to say that.
      return error.kind == .forbidden
    }
  }
}

extension PodWatch.Time {
  init(_ time: any MonotonicTime) {
    self.init(now: { time.now }, sleep: { try await time.sleep(for: $0) })
  }
}
