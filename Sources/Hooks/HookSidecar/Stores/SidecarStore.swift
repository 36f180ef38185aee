import Coordination
import Logging
import PodContract

/// One lock or semaphore, as a ``PodSidecar`` uses it.
///
/// Deadlines are on the sidecar's clock. A call that has one throws `StoreError` if the store cannot tell.
protocol SidecarStore: Sendable {
  var resource: ResourceKind { get }
  var key: NamespacedKey { get }
  var backend: any HolderStore { get }

  /// Asks once for a grant, and retries until the store has responded.
  ///
  /// - Parameters:
  ///   - holder: Its `since` becomes the time of the grant.
  ///   - waiter: Takes or renews this place in the wait queue. A holder that replaces a lost grant has none.
  ///   - retrier: Repeats the requests that are safe to repeat.
  /// - Throws: Only `CancellationError`.
  func acquire(as holder: inout Holder, waiter: Waiter?, retrier: StoreRetrier) async throws
    -> SidecarAcquisition

  /// Renews a grant, and binds a claim to the holder's Pod. Returns nil if the grant is lost.
  func renew(_ grant: LockGrant.Reference, as holder: Holder, deadline: Duration)
    async throws(StoreError) -> HeldGrant?

  /// Reads the Pod's claim, or the grant that one of its sidecars has acquired.
  ///
  /// A store with many grants lists them only if the Pod has none with the expected token.
  func ownGrant(of pod: SidecarConfiguration, expecting token: Token?, deadline: Duration)
    async throws(StoreError)
    -> LockRecord?

  /// Reads what other Pods want of the key.
  func demand(deadline: Duration) async throws(StoreError) -> FailureDetector.Demand
}

extension SidecarStore {
  /// Releases a grant that is a claim or is bound to this Pod. Returns false if there was none.
  func release(_ token: Token, podUID: String?, deadline: Duration) async throws(StoreError) -> Bool
  {
    try await backend.release(key, token: token, podUID: podUID, deadline: deadline)
  }
}

/// A lock or a permit, as its holder sees it.
struct HeldGrant: Sendable, Hashable {
  let token: Token
  /// Increases with each holder of a lock. Permits have none.
  var fencingToken: UInt64?
  /// Until when the store certainly keeps it, on the sidecar's clock.
  let validUntil: Duration
}

/// The result of one attempt to acquire.
enum SidecarAcquisition: Sendable {
  struct Refusal: Sendable {
    /// What users read after "waiting for the lock".
    var detail: String
    var metadata: Logger.Metadata = [:]
    var position: QueuePosition?
    /// The grant that is in the way, if there is only one.
    var blocker: LockRecord?
    /// Nil unless the next attempt is due before the usual time.
    var retryAfter: Duration?
    /// Whether the next release may be this waiter's turn.
    var isNearFront = false
  }

  case granted(HeldGrant)
  case refused(Refusal)
  /// Another Pod has had the lock since this one first ran, or the store cannot rule that out.
  case outdated
  /// The attempt has not shown whether anything is free.
  case undecided(retryAfter: Duration, QueuePosition? = nil)
}
