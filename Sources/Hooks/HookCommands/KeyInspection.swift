package import Coordination
package import Core
package import HookStatus
package import PodContract
import ServiceKit

/// Implements the `status` and `release` commands.
package struct KeyInspection: Sendable {
  /// The timeout for a whole operation.
  private static let timeout = Duration.seconds(10)
  private static let maximumAttempts = 3

  private let store: any KeyStore
  private let time: any TimeSource

  package init(store: any KeyStore, time: any TimeSource = SystemTime()) {
    self.store = store
    self.time = time
  }

  /// Runs the store for the duration of `body`, as a one-shot command such as `status` must.
  ///
  /// - Throws: The error of `body`. A store error is wrapped in `FatalError` for the command line.
  package func run<Value: Sendable>(
    _ body: @escaping @Sendable (KeyInspection) async throws -> Value
  ) async throws -> Value {
    do {
      return try await withThrowingTaskGroup(of: Value?.self) { group in
        group.addTask {
          try await store.backend.run()
          return nil
        }
        group.addTask { try await body(self) }
        defer { group.cancelAll() }
        for try await case let value? in group { return value }
        throw CancellationError()
      }
    } catch let error as StoreError {
      throw FatalError("\(error)")
    }
  }

  /// Reads the selected locks or semaphores.
  ///
  /// - Throws: `StoreError` if the store is unavailable. An unreadable key is part of the result.
  package func status(_ selector: KeySelector, beside cluster: ClusterSnapshot = .init())
    async throws -> StatusResult
  {
    if case .one(let key) = selector {
      return StatusResult(store.resource, [try await report(key)]).adding(cluster)
    }
    let deadline = time.now + Self.timeout
    let keys = cluster.keys(beside: try await store.keys(deadline: deadline)).filter(
      selector.contains)
    return try await StatusResult.read(keys, .current, from: store, deadline: deadline).adding(
      cluster)
  }

  /// Reads one lock or semaphore.
  ///
  /// - Throws: `StoreError`.
  package func report(_ key: NamespacedKey) async throws -> KeyReport {
    KeyReport(
      key: key, record: try await store.read(key, .current, deadline: time.now + Self.timeout))
  }

  /// Releases the lock or permit with this token, whichever Pod has it.
  ///
  /// - Returns: What was released, or `nil` if nothing has that token.
  /// - Throws: `StoreError`, or `FatalError` if the grant keeps changing.
  package func release(_ key: NamespacedKey, token: Token) async throws -> KeyRecord.Grant? {
    let deadline = time.now + Self.timeout
    for _ in 0..<Self.maximumAttempts {
      guard let grant = try await store.grants(key, token: token, deadline: deadline).first else {
        return nil
      }
      let isReleased = try await store.release(
        key, token: token, podUID: grant.holder?.podUID, deadline: deadline)
      if isReleased { return grant }
      // The holder's sidecar has just bound the grant to its Pod. Retry with its UID.
    }
    throw FatalError("not released: \(key) keeps changing, try again")
  }

  /// Releases all that the named Pod holds of a key.
  ///
  /// - Parameter pod: The name that `status` shows.
  /// - Returns: What was released.
  /// - Throws: `StoreError`, or `FatalError` if a grant keeps changing.
  package func release(_ key: NamespacedKey, pod: String) async throws -> [KeyRecord.Grant] {
    var releases: [KeyRecord.Grant] = []
    for grant in try await store.grants(key, token: nil, deadline: time.now + Self.timeout)
    where grant.holder?.displayName == pod {
      if let released = try await release(key, token: grant.token) { releases.append(released) }
    }
    return releases
  }
}
