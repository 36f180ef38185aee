import Core
import HookStatus
import JSON
import Kubernetes
import Logging
import PodContract
import ServiceKit
import ServiceLifecycle
import Synchronization

/// Keeps a copy of the queue in each replica, by watching Jobs, Pods and PriorityClasses.
final class QueueCache: Service {
  /// The watches, which each need a connection.
  static let watchCount = 3

  /// Signaled after each change.
  let changes = WakeupSignal()
  private let client: KubernetesClient
  private let identity: HookIdentity
  private let limits: PermitLimits?
  private let time: any TimeSource
  private let logger: Logger
  private let queue = Mutex(QueueSnapshot())
  /// The kinds that have been listed.
  private let listedKinds = Mutex<Set<String>>([])

  init(
    client: KubernetesClient, identity: HookIdentity,
    limits: PermitLimits?, time: any TimeSource, logger: Logger
  ) {
    self.limits = limits
    self.client = client
    self.identity = identity
    self.time = time
    self.logger = logger
  }

  /// Nil until everything has been listed, which never happens if the webhook lacks the rights.
  var current: QueueSnapshot? {
    guard listedKinds.withLock({ $0.count }) == Self.watchCount, limits?.isKnown != false else {
      return nil
    }
    return queue.withLock { queue in
      queue.setLimits(limits?.current ?? KeyLimits())
      return queue
    }
  }

  /// Keeps a new replica from admitting Jobs past the queue. Without the rights to list, it is ready
  /// after a few seconds all the same, and Pods wait on their nodes.
  var healthCheck: HealthCheck {
    let end = time.now + .seconds(5)
    return HealthCheck("queue") { [self] in
      current != nil || time.now >= end ? .healthy : .unhealthy("the queue is being listed")
    }
  }

  func run() async throws {
    try? await cancelWhenGracefulShutdown {
      try await withThrowingDiscardingTaskGroup { [self] group in
        group.addTask { try await self.followEntries(.job, .jobs(label: self.identity.queueLabel)) }
        group.addTask { try await self.followEntries(.pod, .pods(label: self.identity.queueLabel)) }
        try await follow(.priorityClasses, kind: "PriorityClasses", by: "name") {
          queue, name, object, _ in
          queue.setPriorityClass(name, to: object)
        }
      }
    }
  }

  private func followEntries(_ kind: BuiltInKind, _ selector: ObjectSelector) async throws {
    try await follow(selector, kind: "queued \(kind.rawValue)s", by: "uid") {
      queue, uid, object, isWatched in
      let entry = object.flatMap { try? QueueEntry($0, kind: kind, of: identity) }
      queue.setEntry(uid, to: entry, isWatched: isWatched)
    }
  }

  /// - Parameters:
  ///   - field: The field of `metadata` that identifies an object.
  ///   - apply: Receives that ID, the object unless it was deleted, and false during a list.
  private func follow(
    _ selector: ObjectSelector, kind: String, by field: String,
    apply: (inout QueueSnapshot, String, JSONNode?, Bool) -> Void
  ) async throws {
    let watch = Reflector(client, selector, kind: kind, time: time, logger: logger) {
      (id: try $0.field("metadata", field)?.string ?? "", object: $0)
    }
    var known: Set<String> = []
    // During a list, the IDs that it has not shown yet.
    var missing: Set<String>?
    try await watch.run { change in
      func set(_ id: String, _ object: JSONNode?) {
        if object == nil { known.remove(id) } else { known.insert(id) }
        missing?.remove(id)
        queue.withLock { apply(&$0, id, object, missing == nil) }
      }
      switch change {
      case .listStarted: missing = known
      case .listFinished:
        for id in exchange(&missing, with: nil) ?? [] { set(id, nil) }
        listedKinds.withLock { _ = $0.insert(kind) }
      case .upserted(let item): set(item.id, item.object)
      case .deleted(let item): set(item.id, nil)
      }
      changes.signal()
    }
  }
}
