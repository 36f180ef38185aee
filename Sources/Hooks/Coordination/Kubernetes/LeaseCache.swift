import Core
import Kubernetes
import PodContract
import Synchronization

/// The last known version of each Lease, and when this process first saw each renewal in it.
///
/// An entry can be outdated. That is safe, because a write that is based on it fails, and because
/// a forgotten observation only delays an expiry.
final class LeaseCache<State: LeaseState>: Sendable {
  struct Entry: Sendable {
    let lease: KubernetesLease
    let state: State
    /// When this version was first seen.
    let seenAt: Duration
    /// When a response or an event last contained this version.
    fileprivate(set) var confirmedAt: Duration
    fileprivate let observations: [String: Duration]

    /// What the Lease counts towards its namespace's limit.
    fileprivate var bytes: Int {
      let annotations = lease.annotations.values.reduce(0) { $0 + $1.utf8.count }
      return max(annotations, LeaseStoreConfiguration.minimumLeaseBytes)
    }
  }

  let wakeups = WakeupRegistry()
  private let layout: LeaseLayout<State>
  private let time: any TimeSource
  private let entries = Mutex<[NamespacedKey: Entry]>([:])
  private let bytesByNamespace = Mutex<[String: Int]>([:])
  private let eventTime = Mutex<Duration?>(nil)
  private let hasListed = Mutex(false)
  private let latestVersion = Mutex<UInt64>(0)
  private let subscriber = Mutex<(@Sendable (NamespacedKey) -> Void)?>(nil)

  init(layout: LeaseLayout<State>, time: any TimeSource) {
    self.layout = layout
    self.time = time
  }

  subscript(key: NamespacedKey) -> Entry? { entries.withLock { $0[key] } }

  var all: [NamespacedKey: Entry] { entries.withLock { $0 } }

  /// When the watch last showed that it works. That vouches for all entries.
  var lastEventAt: Duration? { eventTime.withLock { $0 } }

  /// Whether the watch has ever listed all Leases, so that a missing entry means something.
  var isListed: Bool { hasListed.withLock { $0 } }

  /// The highest resource version that this process has seen in any Lease.
  var highestVersion: UInt64 { latestVersion.withLock { $0 } }

  /// Calls `receive` with the key of each later version of a tenant's Lease.
  func subscribe(_ receive: @escaping @Sendable (NamespacedKey) -> Void) {
    subscriber.withLock { $0 = receive }
  }

  /// The size of the Leases of a tenant's namespace.
  func bytes(of namespace: String) -> Int { bytesByNamespace.withLock { $0[namespace] ?? 0 } }

  /// Records a version unless a later one is known, and returns the later of the two.
  ///
  /// - Parameter outdated: The version that was cached before `lease` was requested. It is replaced
  ///   even if it is greater, which happens after the cluster is restored from a backup.
  /// - Throws: If the state cannot be decoded.
  func insert(
    _ lease: KubernetesLease, for key: NamespacedKey, replacing outdated: UInt64? = nil
  ) throws(KubernetesError) -> Entry {
    let now = time.now
    latestVersion.withLock { $0 = max($0, lease.version) }
    let (old, new) = try entries.withLock { entries throws(KubernetesError) -> (Entry?, Entry) in
      let old = entries[key]
      if let old, old.lease.version == lease.version {
        entries[key]?.confirmedAt = now
        return (old, old)
      }
      if let old, old.lease.version > lease.version, old.lease.version != outdated {
        return (old, old)
      }
      let observer = TimestampObserver { old?.observations[$0] ?? now }
      let state: State
      do throws(KubernetesError) {
        state = try layout.state(of: lease, observer: observer)
      } catch {
        replace(key, with: nil, in: &entries)
        throw error
      }
      let new = Entry(
        lease: lease, state: state, seenAt: now, confirmedAt: now,
        observations: observer.observations)
      replace(key, with: new, in: &entries)
      return (old, new)
    }
    if old?.lease.version != new.lease.version { didChange(key, from: old?.state, to: new.state) }
    return new
  }

  /// Forgets a deleted Lease, unless a version after `version` is known.
  func remove(_ key: NamespacedKey, upTo version: UInt64) {
    let old = entries.withLock { entries -> Entry? in
      guard let old = entries[key], old.lease.version <= version else { return nil }
      replace(key, with: nil, in: &entries)
      return old
    }
    if let old { didChange(key, from: old.state, to: State()) }
  }

  private func didChange(_ key: NamespacedKey, from old: State?, to new: State) {
    wakeups.signal(key, from: old, to: new)
    // Waiters sleep until the expiry that they know.
    if let before = old?.freeAt, new.nextInQueue == nil, new.freeAt.map({ $0 < before }) ?? true {
      wakeups.signal(key)
    }
    if key.isTenantKey { subscriber.withLock { $0 }?(key) }
  }

  private func replace(
    _ key: NamespacedKey, with new: Entry?, in entries: inout [NamespacedKey: Entry]
  ) {
    let growth = (new?.bytes ?? 0) - (entries[key]?.bytes ?? 0)
    entries[key] = new
    bytesByNamespace.withLock { bytes in
      let total = bytes[key.namespace, default: 0] + growth
      bytes[key.namespace] = total > 0 ? total : nil
    }
  }

  /// Follows the watch until the task is cancelled.
  func follow(_ reflector: Reflector<KubernetesLease>) async throws {
    // The versions of the entries that the current list has not confirmed yet.
    var unlisted: [NamespacedKey: UInt64] = [:]
    try await reflector.run { change in
      defer { if unlisted.isEmpty { eventTime.withLock { $0 = time.now } } }
      switch change {
      case .listStarted: unlisted = all.mapValues(\.lease.version)
      case .listFinished:
        for (key, version) in unlisted { remove(key, upTo: version) }
        unlisted = [:]
        hasListed.withLock { $0 = true }
      case .upserted(let lease):
        guard let key = layout.key(of: lease) else { return }
        // An unreadable state is reported to the callers that use its key.
        _ = try? insert(lease, for: key, replacing: unlisted.removeValue(forKey: key))
      case .deleted(let lease):
        if let key = layout.key(of: lease) { remove(key, upTo: lease.version) }
      }
    }
  }
}
