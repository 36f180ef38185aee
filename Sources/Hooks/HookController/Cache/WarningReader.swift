import Core
import Kubernetes
import PodContract
import Synchronization

/// Collects the lookups of Events, so that one list answers all those of a namespace.
///
/// Each list makes the API server read all Events of the namespace from etcd. So a namespace pauses after a
/// list, and the longer the more lookups that had. No answer is older than its lookup.
final class WarningReader: Sendable {
  /// Lists a namespace's Events once, and returns the answers. A missing one is unknown.
  typealias List = @Sendable (Set<Lookup>, _ namespace: String) async -> [Lookup: Lookup.Answer]
  typealias Finish = @Sendable (Lookup, NamespacedKey, Lookup.Answer) -> Void

  private struct Backlog {
    /// The keys that wait for each answer.
    var keys: [Lookup: Set<NamespacedKey>] = [:]
    var resumesAt = Duration.zero
  }

  private static let pauses = Duration.seconds(1)...Duration.seconds(10)
  private static let pausePerLookup = Duration.milliseconds(250)

  private let time: any TimeSource
  private let namespaces: WorkQueue<String>
  private let backlogs = Mutex<[String: Backlog]>([:])

  init(time: any TimeSource) {
    self.time = time
    namespaces = WorkQueue(time: time) { $0 }
  }

  /// Has the next list of `namespace` answer a lookup for a key.
  func add(_ lookup: Lookup, in namespace: String, for key: NamespacedKey) {
    backlogs.withLock {
      _ = $0[namespace, default: Backlog()].keys[lookup, default: []].insert(key)
    }
    namespaces.add(namespace)
  }

  /// Answers the lookups until the task is cancelled.
  ///
  /// - Throws: Only `CancellationError`.
  func run(list: @escaping List, finish: @escaping Finish) async throws {
    try await namespaces.run { [self] in await answer(in: $0, list: list, finish: finish) }
  }

  /// Answers a namespace's lookups unless it pauses, and returns when to go on.
  func answer(in namespace: String, list: List, finish: Finish) async -> Duration? {
    let now = time.now
    let taken = backlogs.withLock { backlogs -> Backlog? in
      guard let backlog = backlogs[namespace], now >= backlog.resumesAt else {
        return backlogs[namespace]
      }
      return backlogs.removeValue(forKey: namespace)
    }
    guard let backlog = taken else { return nil }
    guard now >= backlog.resumesAt else { return backlog.resumesAt }
    if backlog.keys.isEmpty { return nil }
    let answers = await list(Set(backlog.keys.keys), namespace)
    let pause = Self.pauses.lowerBound + Self.pausePerLookup * (backlog.keys.count - 1)
    let next = time.now + min(pause, Self.pauses.upperBound)
    backlogs.withLock { $0[namespace, default: Backlog()].resumesAt = next }
    for (lookup, keys) in backlog.keys {
      for key in keys { finish(lookup, key, answers[lookup] ?? .unknown) }
    }
    return next
  }
}
