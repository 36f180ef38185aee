package import Coordination
import Core
import Kubernetes
package import PodContract

/// Authorizes store API requests of authenticated Pods and runs them on a hook's store. This is the
/// API's logic without HTTP.
///
/// A Pod can use only the key that it was admitted with, and can act only under its own UID. Its
/// lock lasts no longer than the expiration that it was admitted with.
package enum StoreEndpoint: Sendable {
  case locks(any LockHolderStore, witness: Witness? = nil)
  /// `limits` returns what an administrator has set, which no Pod can change.
  case permits(any SemaphoreStore, limits: @Sendable () -> KeyLimits = { KeyLimits() })

  var witness: Witness? {
    if case .locks(_, let witness) = self { witness } else { nil }
  }

  /// Calls its argument whenever the waiter should poll again, until the task is cancelled.
  typealias Watch = @Sendable (_ onWakeup: @escaping @Sendable () -> Void) async -> Void

  enum Reply: Sendable {
    case body(StoreResponse)
    case wakeups(Watch)
  }

  /// - Parameters:
  ///   - credentialIDs: The tokens with which the Pod may change its Lease while it is a holder.
  ///   - notices: Without it, no notice is posted.
  /// - Throws: `StoreAPIError`, or `StoreError` if the store fails.
  func respond(
    to operation: StoreOperation, _ request: StoreRequest, from caller: AdmittedPod,
    credentialIDs: [String] = [], notices: (any NoticeReader)? = nil, deadline: Duration
  ) async throws -> Reply {
    let key = request.key
    let pod = caller.reference
    guard key == caller.key else {
      throw StoreAPIError(.forbidden, "this Pod can use only the key \(caller.key)")
    }
    guard try await allows(operation, on: key, from: pod, deadline: deadline) else {
      throw StoreAPIError(.forbidden, "the key \(key) is not shared with \(pod.namespace)")
    }
    for case let uid? in [request.podUID, request.holder?.podUID] where uid != pod.uid {
      throw StoreAPIError(.forbidden, "this Pod can act only under its own UID, \(pod.uid)")
    }
    var token: Token { get throws { try Self.require(request.token, "token") } }
    var waiter: Waiter { get throws { try Self.require(request.waiter, "waiter") } }
    var ttl: Duration { get throws { .milliseconds(try Self.require(request.ttl, "ttl")) } }
    var lockTTL: Duration {
      get throws {
        // A shorter TTL cannot be granted instead, because the Pod relies on the one it requested.
        guard try ttl <= caller.maximumTTL else {
          throw StoreAPIError(
            .forbidden, "this Pod's ttl can be at most \(caller.maximumTTL.inMilliseconds) ms")
        }
        return try ttl
      }
    }
    var length: Int {
      get throws {
        if case .permits(_, let limits) = self, let length = limits().lengths[key] { return length }
        return try Self.require(request.length, "length")
      }
    }
    var holder: Holder {
      get throws {
        var holder = try Self.require(request.holder, "holder")
        _ = try Self.require(holder.podUID, "holder with a UID")
        holder.credentialIDs = credentialIDs
        holder.firstGrantID = request.firstGrantID
        holder.setNamespace(pod.namespace, for: key)
        return holder
      }
    }

    var response = StoreResponse()
    switch (operation, self) {
    case (.acquire, .locks(let store, _)):
      switch try await store.acquire(
        key, as: holder, ttl: lockTTL, waiter: request.waiter, deadline: deadline)
      {
      case .granted(let grant):
        response = .init(
          token: grant.token, fencingToken: grant.fencingToken, renewalID: grant.renewalID)
      case .taken(let owner): response.owner = .init(owner)
      case .outdated: return .body(StoreResponse(isLastHolder: false))
      }
      if request.firstGrantID != nil { response.isLastHolder = true }
    case (.renewLock, .locks(let store, _)):
      // The fencing token is always read from the store, so that a Pod cannot choose it.
      let reference = try LockGrant.Reference(token: token)
      switch try await store.renew(key, reference, as: holder, ttl: lockTTL, deadline: deadline) {
      case .renewed(let grant):
        response = .init(
          token: grant.token, fencingToken: grant.fencingToken, renewalID: grant.renewalID)
      case .notHeld(let owner): response.owner = owner.map { .init($0) }
      }
    case (.releaseLock, .locks(let store, _)):
      response.done = try await store.release(
        key, token: token, podUID: request.podUID, deadline: deadline)
    case (.inspect, .locks(let store, _)):
      let snapshot = try await store.inspect(key, deadline: deadline)
      response.owner = snapshot.owner.map { .init($0) }
      response.fencingToken = snapshot.fencingToken
      response.firstWaiter = snapshot.waiters.first
    case (.leaveLockQueue, .locks(let store, _)):
      try await store.leaveWaitQueue(key, waiter, deadline: deadline)
    case (.watchLockQueue, .locks(let store, _)):
      let watcher = try waiter
      return .wakeups { await store.watchWaitQueue(key, watcher, onWakeup: $0) }
    case (.bind, .locks(_, let witness?)):
      (response.witness, response.renewalID) = try await witness.bind(
        key, podUID: pod.uid, bootID: request.bootID,
        after: Self.require(request.renewalID, "renewalID"),
        toleranceSeconds: Self.require(request.toleranceSeconds, "toleranceSeconds"),
        deadline: deadline)

    case (.reconcile, .permits(let store, _)):
      response.counts = .init(try await store.reconcile(key, length: length, deadline: deadline))
    case (.acquirePermit, .permits(let store, _)):
      response.token = try await store.acquire(
        key, length: length, ahead: request.ahead, as: holder, lifetime: min(ttl, store.staleAfter),
        deadline: deadline)
    case (.renewPermit, .permits(let store, _)):
      switch try await store.renew(key, token: token, as: holder, deadline: deadline) {
      case .alive: response.done = true
      case .lost(let overLength): response.overLength = overLength.inMilliseconds
      }
    case (.releasePermit, .permits(let store, _)):
      response.done = try await store.release(
        key, token: token, podUID: request.podUID, deadline: deadline)
    case (.counts, .permits(let store, _)):
      response.counts = .init(try await store.counts(key, deadline: deadline))
    case (.permit, .permits(let store, _)):
      let permit = try await store.permit(key, token: token, deadline: deadline)
      response.permits = permit.map { [.init($0)] } ?? []
    case (.ownPermits, .permits(let store, _)):
      let permits = try await store.permits(key, deadline: deadline)
      response.permits = permits.filter { $0.holder?.podUID == pod.uid }.map { .init($0) }
    case (.joinPermitQueue, .permits(let store, _)):
      let joined = try await store.joinWaitQueue(key, waiter, as: holder, deadline: deadline)
      response.position = .init(joined.position)
      response.counts = .init(joined.counts)
    case (.leavePermitQueue, .permits(let store, _)):
      try await store.leaveWaitQueue(key, waiter, deadline: deadline)
    case (.watchPermitQueue, .permits(let store, _)):
      let watcher = try waiter
      return .wakeups { await store.watchWaitQueue(key, watcher, onWakeup: $0) }

    case (.readNotice, _):
      let notice = Notice(try Self.require(request.notice, "notice"), key: key, subject: pod.uid)
      response.done = try await notices?.isPosted(notice, deadline: deadline) ?? false

    default: throw StoreAPIError(.invalid, "this hook does not serve \(operation.path)")
    }
    return .body(response)
  }

  /// A Pod whose namespace no longer shares a limit keeps the permit that it has, which still counts.
  private func allows(
    _ operation: StoreOperation, on key: NamespacedKey, from pod: ObjectReference,
    deadline: Duration
  ) async throws(StoreError) -> Bool {
    if pod.namespace == key.namespace { return true }
    guard case .permits(let store, let limits) = self else { return false }
    if limits().resolve(key.key, in: pod.namespace) == key { return true }
    guard ![.reconcile, .acquirePermit, .joinPermitQueue].contains(operation) else { return false }
    return try await store.inspect(key, allowsCached: true, deadline: deadline).permits.contains {
      $0.holder?.podUID == pod.uid
    }
  }

  private static func require<Value>(_ value: Value?, _ name: String) throws -> Value {
    guard let value else { throw StoreAPIError(.invalid, "this operation needs a \(name)") }
    return value
  }
}
