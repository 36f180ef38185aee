import PodContract

/// The installation and the workload of one simulation. The seed decides all of it.
struct Scenario: CustomStringConvertible {
  enum Hook: String {
    case lock, semaphore
  }

  enum Store: String, CaseIterable {
    case leases, redis, etcd
  }

  /// The `emptyDir` into which the application restores its data at its first start.
  enum Scratch: String {
    case none, memory, disk
  }

  /// Consecutive seeds take turns with the hooks and stores.
  struct Kind: Hashable, CustomStringConvertible {
    /// etcd stores only locks.
    static let all =
      Store.allCases.map { Kind(hook: .lock, store: $0) }
      + [Kind(hook: .semaphore, store: .leases), Kind(hook: .semaphore, store: .redis)]

    let hook: Hook
    let store: Store

    var description: String { "\(hook)/\(store)" }

    static func of(seed: UInt64) -> Kind { all[Int(seed % UInt64(all.count))] }
  }

  let kind: Kind
  let identity: HookIdentity
  let key = NamespacedKey(namespace: "demo", key: "work")
  /// How many applications may run.
  let limit: Int
  let replicas: Int
  /// How long a lock or permit lasts without a renewal.
  let lifetime: Duration
  /// The outage tolerance of a lock in a Lease, or zero.
  let tolerance: Duration
  let claimTTL = Duration.seconds(oneOf(10, 30, 120))
  /// Without a margin, nothing hides an error in the allowance for clock drift.
  let fenceMargin = Duration.seconds(oneOf(3, 3, 0))
  let gracePeriodSeconds = oneOf(2, 10, 30)
  let policy = oneOf("wait", "wait", "wait", "deny")
  /// Only then can Jobs run.
  let usesNativeSidecar = Bool.random(probability: 0.6)
  /// Whether the kubelet must restart the container after a wait, as for a startup probe.
  let restartsAfterWait = Bool.random(probability: 0.3)
  /// Whether the controller backs off as in Kubernetes. Retries at once cause more races.
  let backsOff = Bool.random()
  let redisServers = oneOf(1, 3, 3, 3, 5)
  private(set) var scratch = Scratch.none

  init(_ kind: Kind) {
    self.kind = kind
    let isLock = kind.hook == .lock
    identity = isLock ? .exactlyOne(variant: nil) : .atLeastSemaphore(variant: nil)
    limit = isLock ? 1 : .random(in: 1...3)
    replicas = limit + .random(in: 1...2)
    // With the longest expiration, the clocks drift by more than the margin.
    let expiration = Bool.random(probability: 0.04) ? 600 : oneOf(15, 15, 30, 60)
    lifetime = .seconds(isLock ? expiration : oneOf(20, 20, 40, 120))
    let hasWitnesses = kind == Kind(hook: .lock, store: .leases)
    tolerance = hasWitnesses ? lifetime * oneOf(0, 2, 3, 4, 6) : .zero
    if isLock { scratch = oneOf(.none, .none, .memory, .disk) }
  }

  /// The annotation. For a semaphore, it is the TTL of the lock that guards its queue in Redis.
  var expiration: Duration { kind.hook == .lock ? lifetime : .seconds(5) }

  var description: String {
    let servers = kind.store == .redis ? " (\(redisServers) servers)" : ""
    return
      "\(kind)\(servers), \(limit) of \(replicas) Pods, lifetime \(lifetime.components.seconds) s,"
      + " claims \(claimTTL.components.seconds) s, policy \(policy)"
      + (tolerance > .zero ? ", tolerance \(tolerance.components.seconds) s" : "")
      + (backsOff ? ", backoff" : "") + (restartsAfterWait ? ", startup probe" : "")
      + (scratch == .none ? "" : ", data in \(scratch)")
  }
}
