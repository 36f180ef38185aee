import Core
import Kubernetes
import Logging
import PodContract
import Synchronization

/// Proves that the Nodes of a lock's holder and of its witness have both been deleted for the lock's
/// TTL (rule 10 of docs/design/witness.md).
///
/// If either machine was off when its Node was deleted, the holder's grant has ended by then. Only
/// consistent reads count. The informer shows when one is worth its cost.
final class DeletedNodeCheck: Sendable {
  private struct Absence {
    /// A later renewal could come from a holder that still runs, so it starts the wait again.
    let renewal: Timestamp
    let since: Duration
  }

  private static let pauseAfterFailure = Duration.seconds(3)

  private let client: KubernetesClient
  private let nodes: Informer<KubernetesNode>
  private let time: any TimeSource
  private let logger: Logger
  private let pausedUntil = Mutex<Duration?>(nil)
  private let absences = Mutex<[NamespacedKey: Absence]>([:])

  init(
    client: KubernetesClient, nodes: Informer<KubernetesNode>, time: any TimeSource, logger: Logger
  ) {
    self.client = client
    self.nodes = nodes
    self.time = time
    self.logger = logger
  }

  /// Whether the informer lacks both Nodes.
  func seemDeleted(_ owner: LockState.Owner) -> Bool {
    guard let names = Self.nodes(of: owner), nodes.isSynced else { return false }
    let known = nodes.objects()
    return names.allSatisfy { known[$0] == nil }
  }

  /// When a second read can complete the proof. Nil until a first one has found both Nodes deleted.
  func proofTime(of lock: NamespacedKey, _ owner: LockState.Owner) -> Duration? {
    guard let absence = absences.withLock({ $0[lock] }), absence.renewal == owner.renewal.at
    else { return nil }
    return absence.since + owner.renewal.ttl
  }

  /// Reads both Nodes, and returns whether that completes the proof. A failed read proves nothing.
  func prove(_ lock: NamespacedKey, _ owner: LockState.Owner) async -> Bool {
    guard let names = Self.nodes(of: owner) else { return false }
    let start = time.now
    for name in names {
      guard let exists = await exists(name) else { return false }
      if exists {
        absences.withLock { $0[lock] = nil }
        return false
      }
    }
    if let end = proofTime(of: lock, owner) { return end <= start }
    absences.withLock { $0[lock] = Absence(renewal: owner.renewal.at, since: time.now) }
    return false
  }

  /// Returns nil if that is unknown.
  private func exists(_ name: String) async -> Bool? {
    if let end = pausedUntil.withLock({ $0 }), time.now < end { return nil }
    do throws(KubernetesError) {
      return try await client.hasNode(named: name)
    } catch {
      pausedUntil.withLock { $0 = time.now + Self.pauseAfterFailure }
      logger.warning(
        "a Node could not be read", metadata: ["node": "\(name)", "reason": "\(error)"])
      return nil
    }
  }

  /// Forgets what was read for all other locks.
  func retain(_ locks: Set<NamespacedKey>) {
    absences.withLock { $0 = $0.filter { locks.contains($0.key) } }
  }

  /// Nil unless the lock records both.
  private static func nodes(of owner: LockState.Owner) -> [String]? {
    guard let holder = owner.holder.node, let witness = owner.witness?.node, !holder.isEmpty,
      !witness.isEmpty
    else { return nil }
    return holder == witness ? [holder] : [holder, witness]
  }
}
