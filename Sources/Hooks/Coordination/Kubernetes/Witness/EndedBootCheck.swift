import Core
import Kubernetes
import Logging
import PodContract
import Synchronization

/// Proves that the boot of a lock's holder or of its witness has been over for the lock's TTL (rule 10 of
/// docs/design/witness.md). The holder's grant has ended by then.
///
/// Only consistent reads of their Nodes count. The informer shows when one is worth its cost.
final class EndedBootCheck: Sendable {
  private struct Evidence {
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
  private let evidence = Mutex<[NamespacedKey: Evidence]>([:])

  init(
    client: KubernetesClient, nodes: Informer<KubernetesNode>, time: any TimeSource, logger: Logger
  ) {
    self.client = client
    self.nodes = nodes
    self.time = time
    self.logger = logger
  }

  /// Whether the holder's machine has rebooted, or each of the two Nodes is gone or has another boot.
  ///
  /// A Node can be deleted or registered by another machine while its own still runs. So that counts only if it
  /// has happened to both.
  ///
  /// - Parameter nodes: By name. It has at least those of the two Nodes that exist.
  static func showEnd(of owner: LockState.Owner, _ nodes: [String: KubernetesNode]) -> Bool {
    guard let witness = owner.witness, let holderNode = owner.holder.node, !holderNode.isEmpty,
      !witness.node.isEmpty
    else { return false }
    func hasLeft(_ name: String, _ recorded: KubernetesNode.Boot?) -> Bool {
      guard let node = nodes[name] else { return true }
      guard let recorded, let boot = node.boot else { return false }
      return boot.id != recorded.id
    }
    guard hasLeft(holderNode, witness.holderBoot) else { return false }
    let machine = nodes[holderNode]?.boot?.machine
    let isSameMachine = machine != nil && machine == witness.holderBoot?.machine
    return isSameMachine || hasLeft(witness.node, witness.boot)
  }

  /// Whether the informer's Nodes show the end.
  func seemsEnded(_ owner: LockState.Owner) -> Bool {
    nodes.isSynced && Self.showEnd(of: owner, nodes.objects())
  }

  /// When a second read can complete the proof. Nil until a first one has shown the end.
  func proofTime(of lock: NamespacedKey, _ owner: LockState.Owner) -> Duration? {
    guard let first = evidence.withLock({ $0[lock] }), first.renewal == owner.renewal.at
    else { return nil }
    return first.since + owner.renewal.ttl
  }

  /// Reads both Nodes, and returns whether that completes the proof. A failed read proves nothing.
  func prove(_ lock: NamespacedKey, _ owner: LockState.Owner) async -> Bool {
    let start = time.now
    let names = Set([owner.holder.node, owner.witness?.node].compactMap(\.self))
    guard let current = await read(names.sorted()) else { return false }
    guard Self.showEnd(of: owner, current) else {
      evidence.withLock { $0[lock] = nil }
      return false
    }
    if let end = proofTime(of: lock, owner) { return end <= start }
    evidence.withLock { $0[lock] = Evidence(renewal: owner.renewal.at, since: time.now) }
    return false
  }

  /// Returns the Nodes that exist, or nil if that is unknown.
  private func read(_ names: [String]) async -> [String: KubernetesNode]? {
    if let end = pausedUntil.withLock({ $0 }), time.now < end { return nil }
    var found: [String: KubernetesNode] = [:]
    for name in names {
      do throws(KubernetesError) {
        found[name] = try await client.node(named: name)
      } catch {
        pausedUntil.withLock { $0 = time.now + Self.pauseAfterFailure }
        logger.warning(
          "a Node could not be read", metadata: ["node": "\(name)", "reason": "\(error)"])
        return nil
      }
    }
    return found
  }

  /// Forgets what was read for all other locks.
  func retain(_ locks: Set<NamespacedKey>) {
    evidence.withLock { $0 = $0.filter { locks.contains($0.key) } }
  }
}
