import Coordination
import JSON
import Kubernetes

/// Authorizes store API requests of authenticated Pods and runs them. This is the API's logic
/// without HTTP.
///
/// A Pod can use only keys in its own namespace, and can act only under its own UID.
struct StoreEndpoint: Sendable {
  enum Reply: Sendable {
    case json(JSONValue)
    /// Calls its argument whenever the waiter should poll again, until the task is cancelled.
    case wakeups(@Sendable (_ onWakeup: @escaping @Sendable () -> Void) async -> Void)
  }

  let store: HookStore

  /// - Throws: `StoreAPIError`, or `StoreError` if the store fails.
  func respond(
    to operation: StoreOperation, _ request: StoreRequest, from pod: PodIdentity, deadline: Duration
  ) async throws -> Reply {
    guard request.key.namespace.utf8.elementsEqual(pod.namespace.utf8) else {
      throw StoreAPIError(.forbidden, "this Pod can use only keys in namespace \(pod.namespace)")
    }
    for case let uid? in [request.podUID, request.holder?.podUID] where uid != pod.uid {
      throw StoreAPIError(.forbidden, "this Pod can act only under its own UID, \(pod.uid)")
    }
    let (key, locks) = (request.key, store.lockStore)
    var token: Token { get throws { try Self.require(request.token, "token") } }
    var waiter: Waiter { get throws { try Self.require(request.waiter, "waiter") } }
    var ttl: Duration { get throws { try Self.require(request.ttl, "ttl") } }
    var length: Int { get throws { try Self.require(request.length, "length") } }
    var boundHolder: Holder {
      get throws {
        try Self.require(request.holder?.podUID == nil ? nil : request.holder, "holder with a UID")
      }
    }

    switch operation {
    case .acquire:
      let holder = try ttl > StoreRequest.maximumUnboundTTL ? boundHolder : request.holder
      let result = try await locks.acquire(
        key, as: Self.require(holder, "holder"), ttl: ttl, waiter: request.waiter,
        deadline: deadline)
      switch result {
      case .granted(let lease): return .json(["lease": StoreWire.json(lease)])
      case .taken(let owner): return .json(["owner": StoreWire.json(owner)])
      }
    case .extend:
      // The fencing token is always read from the store, so that a Pod cannot choose it.
      let lease = try LockGrant.Reference(token: token, hasStartRecord: request.hasStartRecord)
      switch try await locks.extend(key, lease, as: boundHolder, ttl: ttl, deadline: deadline) {
      case .extended(let lease): return .json(["lease": StoreWire.json(lease)])
      case .notHeld(let owner): return .json(["owner": owner.map { StoreWire.json($0) } ?? .null])
      }
    case .releaseLock:
      return .json(
        Self.done(
          try await locks.release(key, token: token, podUID: request.podUID, deadline: deadline)))
    case .inspect:
      return .json(
        StoreWire.json(try await locks.inspect(key, podUID: request.podUID, deadline: deadline)))
    case .writeStartRecord:
      return .json(
        Self.done(
          try await locks.writeStartRecord(key, token: token, podUID: pod.uid, deadline: deadline)))
    case .deleteStartRecord:
      try await locks.deleteStartRecord(key, podUID: pod.uid, deadline: deadline)
      return .json(Self.done(true))
    case .leaveLockQueue:
      try await locks.leaveWaitQueue(key, waiter, deadline: deadline)
      return .json(Self.done(true))
    case .watchLockQueue:
      let watcher = try waiter
      return .wakeups { await locks.watchWaitQueue(key, watcher, onWakeup: $0) }

    case .reconcile:
      let counts = try await permits.reconcile(key, length: length, deadline: deadline)
      return .json(["counts": StoreWire.json(counts)])
    case .pop:
      let popped = try await permits.pop(
        key, length: length, ahead: request.ahead, as: boundHolder,
        lifetime: min(ttl, permits.staleAfter), deadline: deadline)
      return .json(["token": popped.map { .string($0.text) } ?? .null])
    case .heartbeat:
      switch try await permits.heartbeat(key, token: token, as: boundHolder, deadline: deadline) {
      case .alive: return .json(Self.done(true))
      case .lost(let time): return .json(["done": false, "overLength": StoreWire.json(time)])
      }
    case .releasePermit:
      return .json(
        Self.done(
          try await permits.release(key, token: token, podUID: request.podUID, deadline: deadline)))
    case .counts:
      return .json(["counts": StoreWire.json(try await permits.counts(key, deadline: deadline))])
    case .permit:
      let permit = try await permits.permit(key, token: token, deadline: deadline)
      return .json(["permit": permit.map { StoreWire.json($0) } ?? .null])
    case .ownPermits:
      let all = try await permits.permits(key, deadline: deadline)
      let own = all.filter { $0.holder?.podUID == pod.uid }
      return .json(["permits": .array(own.map { StoreWire.json($0) })])
    case .joinPermitQueue:
      let (position, counts) = try await permits.joinWaitQueue(
        key, waiter, as: boundHolder, deadline: deadline)
      return .json(["position": StoreWire.json(position), "counts": StoreWire.json(counts)])
    case .leavePermitQueue:
      try await permits.leaveWaitQueue(key, waiter, deadline: deadline)
      return .json(Self.done(true))
    case .watchPermitQueue:
      let (queue, watcher) = try (permits, waiter)
      return .wakeups { await queue.watchWaitQueue(key, watcher, onWakeup: $0) }
    }
  }

  private var permits: any SemaphoreStore {
    get throws {
      guard case .semaphores(let permits, _, _) = store else {
        throw StoreAPIError(.invalid, "this webhook has locks, but no permits")
      }
      return permits
    }
  }

  private static func done(_ isDone: Bool) -> JSONValue { ["done": .bool(isDone)] }

  private static func require<Value>(_ value: Value?, _ name: String) throws -> Value {
    guard let value else { throw StoreAPIError(.invalid, "this operation needs a \(name)") }
    return value
  }
}
