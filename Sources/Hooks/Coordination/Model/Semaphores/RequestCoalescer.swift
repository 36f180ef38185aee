import Core
import PodContract
import Synchronization

/// Lets concurrent callers share one reconciliation of a semaphore (the single-flight pattern). A
/// reconciliation refills the semaphore's free permits, under its lock if it has one.
///
/// Each key has at most one leader in this process. Callers that arrive while the leader waits for
/// the lock join its batch and receive its result. Later callers wait for the next batch. If the
/// leader times out or is cancelled, the longest-waiting follower takes over.
final class RequestCoalescer: Sendable {
  /// A caller's part in a reconciliation.
  enum Role: Sendable {
    /// The caller reconciles, and must end with `finish(_:)` or `fail(_:_:deadline:)`.
    case leader
    /// Another caller reconciled, or the wait failed.
    case follower(Result<SemaphoreCounts, SemaphoreError>)
  }

  private struct Follower {
    let id: UInt64
    let length: Int
    let continuation: CheckedContinuation<Role, Never>
  }

  /// The followers of one key. A group exists for as long as the key has a leader.
  private struct Group {
    /// The followers that receive the result of the running reconciliation.
    var inBatch: [Follower] = []
    var waiting: [Follower] = []
    /// The owner of the lock that the leader is waiting for.
    var owner: LockOwnership?

    mutating func remove(_ id: UInt64) -> Follower? {
      for list in [\Group.inBatch, \.waiting] as [WritableKeyPath] {
        if let index = self[keyPath: list].firstIndex(where: { $0.id == id }) {
          return self[keyPath: list].remove(at: index)
        }
      }
      return nil
    }
  }

  private struct State {
    var groups: [NamespacedKey: Group] = [:]
    var lastID: UInt64 = 0
  }

  private let time: any TimeSource
  private let state = Mutex(State())

  init(time: any TimeSource) { self.time = time }

  /// Whether a failure at `now` may have been caused by the deadline. Timers are not exact.
  static func isAtDeadline(_ deadline: Duration, _ now: Duration) -> Bool {
    now + .milliseconds(20) >= deadline
  }

  // MARK: Waiting

  /// Returns at once for a leader. A follower waits for a result, a promotion or the deadline.
  func role(of key: NamespacedKey, length: Int, deadline: Duration) async -> Role {
    let id: UInt64? = state.withLock { state in
      if Self.startGroup(key, &state) { return nil }
      state.lastID += 1
      return state.lastID
    }
    guard let id else { return .leader }
    return await withTaskGroup(of: Void.self) { group in
      group.addTask {
        guard (try? await self.time.sleep(until: deadline)) != nil else { return }
        self.abandon(key, id) { Self.timeoutError(key, $0) }
      }
      let role = await withTaskCancellationHandler {
        await withCheckedContinuation { continuation in
          let follower = Follower(id: id, length: length, continuation: continuation)
          if let role = enqueue(key, follower, deadline) { continuation.resume(returning: role) }
        }
      } onCancel: {
        abandon(key, id) { _ in .store(.cancelled(key)) }
      }
      group.cancelAll()
      return role
    }
  }

  /// - Returns: The role if it is already decided, or nil if the follower was queued.
  private func enqueue(_ key: NamespacedKey, _ follower: Follower, _ deadline: Duration) -> Role? {
    state.withLock { state in
      // Check under the lock. An earlier cancellation or timeout found no follower to resume.
      if Task.isCancelled { return .follower(.failure(.store(.cancelled(key)))) }
      if time.now >= deadline { return .follower(.failure(Self.timeoutError(key, nil))) }
      if Self.startGroup(key, &state) { return .leader }
      state.groups[key]?.waiting.append(follower)
      return nil
    }
  }

  private static func startGroup(_ key: NamespacedKey, _ state: inout State) -> Bool {
    guard state.groups[key] == nil else { return false }
    state.groups[key] = Group()
    return true
  }

  private func abandon(
    _ key: NamespacedKey, _ id: UInt64, _ error: (LockOwnership?) -> SemaphoreError
  ) {
    let (follower, owner) = state.withLock { ($0.groups[key]?.remove(id), $0.groups[key]?.owner) }
    follower?.continuation.resume(returning: .follower(.failure(error(owner))))
  }

  /// The number of followers, or nil if the key has no leader.
  func followers(of key: NamespacedKey) -> Int? {
    state.withLock { state in
      state.groups[key].map { $0.inBatch.count + $0.waiting.count }
    }
  }

  // MARK: Leading

  /// Records the lock's owner, for the error of followers that time out.
  func recordOwner(_ owner: LockOwnership?, of key: NamespacedKey) {
    state.withLock { $0.groups[key]?.owner = owner }
  }

  /// Closes the batch just before the reconciliation.
  ///
  /// - Returns: The length that the last follower requested, or nil if there are no followers.
  func closeBatch(_ key: NamespacedKey) -> Int? {
    state.withLock { state in
      guard let group = state.groups[key] else { return nil }
      state.groups[key] = Group(inBatch: group.waiting)
      return group.waiting.last?.length
    }
  }

  /// Delivers the result to the batch's followers.
  func completeBatch(_ key: NamespacedKey, _ counts: SemaphoreCounts) {
    let followers = state.withLock { state in
      let followers = state.groups[key]?.inBatch ?? []
      state.groups[key]?.inBatch = []
      return followers
    }
    for follower in followers {
      follower.continuation.resume(returning: .follower(.success(counts)))
    }
  }

  /// Ends the leader's turn after it has released the lock, and promotes the next follower.
  func finish(_ key: NamespacedKey) {
    let next = state.withLock { Self.promoteNext(key, &$0) }
    next?.continuation.resume(returning: .leader)
  }

  /// Ends the leader's turn with an error.
  ///
  /// An error that any leader would get fails all followers. After the leader's own timeout or
  /// cancellation, the next follower is promoted instead.
  func fail(_ key: NamespacedKey, _ error: SemaphoreError, deadline: Duration) {
    let isLeaderSpecific =
      switch error {
      case .store(let error):
        error.kind != .noQuorum || Task.isCancelled || Self.isAtDeadline(deadline, time.now)
      case .lockHeld, .busy: true
      case .foreignLock: false
      }
    let (failed, next): ([Follower], Follower?) = state.withLock { state in
      guard let group = state.groups[key] else { return ([], nil) }
      let all = group.inBatch + group.waiting
      state.groups[key] = Group(waiting: isLeaderSpecific ? all : [], owner: group.owner)
      return (isLeaderSpecific ? [] : all, Self.promoteNext(key, &state))
    }
    for follower in failed { follower.continuation.resume(returning: .follower(.failure(error))) }
    next?.continuation.resume(returning: .leader)
  }

  private static func promoteNext(_ key: NamespacedKey, _ state: inout State) -> Follower? {
    guard var group = state.groups[key], !group.waiting.isEmpty else {
      state.groups[key] = nil
      return nil
    }
    let next = group.waiting.removeFirst()
    state.groups[key] = group
    return next
  }

  /// The error for a caller whose deadline passed while it waited.
  static func timeoutError(_ key: NamespacedKey, _ owner: LockOwnership?) -> SemaphoreError {
    guard let owner else { return .busy(key) }
    return .lockHeld(key, by: owner.record, timeLeft: owner.timeLeft)
  }
}
