import Core

/// A key's lock in the bucket, for a change that may learn only from its lookup that it needs one.
///
/// On a server that checks all preconditions, two kinds of objects are changed only under the lock:
/// those that a sweep may be removing, and those whose ETag cannot be read. While a request for such
/// an object may still arrive, the key can therefore get no other value for it to hit.
struct OnDemandLock: Sendable {
  private struct Demand: Error {}

  let bucket: S3Bucket
  let locks: S3BucketLocks

  /// Whether the current task holds a lock in the bucket.
  static var isHeld: Bool { UnansweredChange.current != nil }

  /// Like ``S3BucketLocks/withLock(_:_:isDelete:isRequired:onEveryServer:_:)``, but runs `body` again
  /// under the lock if it has called ``demand(for:_:)``.
  ///
  /// If the server denies that lock, `body` runs without it, and its capabilities say so.
  func run<Value: Sendable>(
    _ key: ObjectKey, _ capabilities: S3Capabilities, isDelete: Bool, isRequired: Bool,
    onEveryServer: Bool,
    _ body: @escaping @Sendable (S3Capabilities) async throws(ObjectStoreError) -> Value
  ) async throws(ObjectStoreError) -> Value {
    do throws(ObjectStoreError) {
      return try await locks.withLock(
        key, capabilities, isDelete: isDelete, isRequired: isRequired, onEveryServer: onEveryServer
      ) { () async throws(ObjectStoreError) in try await body(capabilities) }
    } catch {
      guard error.cause is Demand else { throw error }
    }
    let wasGranted = Observed(false)
    do throws(ObjectStoreError) {
      return try await locks.withLock(
        key, capabilities, isDelete: isDelete, isRequired: true, onEveryServer: true
      ) { () async throws(ObjectStoreError) in
        wasGranted.update { $0 = true }
        return try await body(capabilities)
      }
    } catch {
      guard error.kind == .denied, !wasGranted.current else { throw error }
    }
    var withoutRecords = capabilities
    withoutRecords.mayKeepRecords = false
    return try await body(withoutRecords)
  }

  /// Restarts the change under the lock, unless it has the lock or can have none.
  func demand(for key: ObjectKey, _ capabilities: S3Capabilities) throws(ObjectStoreError) {
    guard !Self.isHeld, capabilities.mayKeepRecords,
      !bucket.configuration.rebuildableKeys.contains(key)
    else { return }
    throw ObjectStoreError(.busy, "the change needs a lock", cause: Demand())
  }

  /// Like ``demand(for:_:)``, for a change that cannot name the version that it replaces.
  ///
  /// - Throws: `denied` if no lock can be had.
  func require(for key: ObjectKey, _ capabilities: S3Capabilities) throws(ObjectStoreError) {
    try demand(for: key, capabilities)
    guard Self.isHeld else {
      throw ObjectStoreError(
        .denied,
        "to replace or delete a value, the credentials must allow reading it, or writing, listing "
          + "and deleting names that begin with \(S3ObjectStore.reservedPrefix)")
    }
  }
}
