import Coordination
import Core
import LocalServers
import PodContract
import TestSupport
import Testing

/// The clock of the stores under test.
let time = SystemTime()

/// A deadline that only a hang reaches.
var later: Duration { time.now + .seconds(120) }

extension Holder {
  static func pod(_ name: String, uid: String? = nil) -> Holder {
    Holder(pod: name, podUID: uid, node: "node-1", owner: "Job/\(name)", since: 1_700_000_000)
  }
}

extension LockAcquisition {
  var grant: LockGrant? { if case .granted(let grant) = self { grant } else { nil } }
  var owner: LockOwnership? { if case .taken(let owner) = self { owner } else { nil } }
}

extension LockRenewal {
  var grant: LockGrant? { if case .renewed(let grant) = self { grant } else { nil } }
  var isNotHeld: Bool { if case .notHeld = self { true } else { false } }
  var owner: LockOwnership? { if case .notHeld(let owner) = self { owner } else { nil } }
}

extension LockStore {
  /// Takes a lock that has to be free.
  func take(
    _ key: NamespacedKey, as holder: Holder = .pod("first"), ttl: Duration = .seconds(300),
    sourceLocation: SourceLocation = #_sourceLocation
  ) async throws -> LockGrant {
    let acquisition = try await acquire(key, as: holder, ttl: ttl, deadline: later)
    return try #require(acquisition.grant, sourceLocation: sourceLocation)
  }

  func renew(
    _ key: NamespacedKey, _ token: Token, as holder: Holder, knowing fencingToken: UInt64? = nil,
    ttl: Duration = .seconds(300)
  ) async throws -> LockRenewal {
    try await renew(
      key, .init(token: token, fencingToken: fencingToken), as: holder, ttl: ttl,
      deadline: later)
  }

  func isHeld(_ key: NamespacedKey, by token: Token) async throws -> Bool {
    try await inspect(key, deadline: later).owner?.record.token == token
  }

  func isFree(_ key: NamespacedKey) async throws -> Bool {
    try await inspect(key, deadline: later).owner == nil
  }
}

/// Whether a release comes before or after the start of a watch.
enum ReleaseOrder: CaseIterable { case beforeWatch, afterWatch }

/// Expects that `release` causes a wakeup.
///
/// - Parameter initialWakeups: The number of wakeups that the start of a watch always causes.
func expectWakeup(
  _ order: ReleaseOrder, initialWakeups: Int,
  from watch: @escaping @Sendable (@escaping @Sendable () -> Void) async -> Void,
  release: @escaping @Sendable () async throws -> Void
) async throws {
  let wakeups = Observed(0)
  if order == .beforeWatch { try await release() }
  try await withThrowingTaskGroup(of: Void.self) { group in
    defer { group.cancelAll() }
    group.addTask { await watch { wakeups.update { $0 += 1 } } }
    try await withDeadline(.seconds(60), "the waiter is woken") {
      guard order == .afterWatch else { return try await wakeups.first { $0 > 0 ? () : nil } }
      try await wakeups.first { $0 >= initialWakeups ? () : nil }
      try await release()
      try await wakeups.first { $0 > initialWakeups ? () : nil }
    }
  }
}

/// Expects `body` to throw a `StoreError`, and returns it.
func storeError(
  _ body: () async throws -> some Any, sourceLocation: SourceLocation = #_sourceLocation
) async throws -> StoreError {
  try #require(
    await #expect(throws: StoreError.self, sourceLocation: sourceLocation) {
      _ = try await body()
    })
}
