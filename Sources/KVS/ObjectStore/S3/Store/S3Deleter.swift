import NIOCore
import NIOHTTP1

/// Deletes values and expired objects from S3. A `record` is an object's metadata, and a `hidden`
/// lookup is one that S3 denied with 403.
struct S3Deleter: Sendable {
  private static let maximumAttempts = 8

  let bucket: S3Bucket
  let metadata: S3MetadataReader
  let locks: KeyedLock
  let bucketLocks: S3BucketLocks
  let cleanups: DirectoryCleanups

  func delete(_ key: ObjectKey, if condition: WriteCondition) async throws(ObjectStoreError) {
    if let restriction = try await metadata.ambiguousKeyRestriction(of: key) {
      throw restriction.error
    }
    let capabilities = try await bucket.deleteCapabilities()
    if condition == .none, !capabilities.needsLocks { return _ = try await remove(key, nil) }
    try await locks.withLock(key, .conditionalWrite) { () async throws(ObjectStoreError) in
      try await bucketLocks.withLock(
        key, capabilities, isDelete: true,
        isRequired: condition != .none && !capabilities.conditionalDeletes,
        onEveryServer: condition.comparesWriteID
      ) { () async throws(ObjectStoreError) in
        try await deleteLocked(key, if: condition)
      }
    }
  }

  private func deleteLocked(
    _ key: ObjectKey, if condition: WriteCondition
  ) async throws(ObjectStoreError) {
    if condition == .none {
      switch try await metadata.lookUp(key) {
      // A directory is not this key's value.
      case .missing, .directory(nil): return
      case .found, .directory, .hidden: return _ = try await remove(key, nil)
      }
    }
    for _ in 0..<Self.maximumAttempts {
      let record = try await metadata.findLive(key)
      guard condition.holds(for: record?.info) else { throw .conditionFailed(condition) }
      guard let record else { return }
      if try await remove(key, record.info.etag) { return }
    }
    throw ObjectStoreError(.busy, "the value changes faster than it can be removed")
  }

  /// Deletes an object. Returns false if `etag` is given, and the object is missing or has another.
  ///
  /// A server without conditional deletes does not compare the ETag. The caller must then hold the
  /// key's ``S3BucketLocks``, and have looked the key up under it.
  func remove(
    _ key: ObjectKey, _ etag: ETag?, attempts: Int? = nil
  ) async throws(ObjectStoreError) -> Bool {
    let capabilities = await bucket.readCapabilities
    if capabilities.hasDirectories, capabilities.mayKeepRecords {
      try await cleanups.recordDelete(of: key)
    }
    var call = S3Call(.DELETE, key)
    call.attempts = attempts
    // A caller that holds a lock has found the object under it, with the same lookup.
    call.hasTakenEffect = {
      guard case .missing = try await metadata.lookUp(key, attempts: 1) else { return false }
      return true
    }
    let precondition = capabilities.conditionalDeletes ? etag : nil
    if let precondition { call.headers = S3Precondition.version(precondition).headers }
    let response = try await bucket.client.perform(call)
    if response.isSuccess { return true }
    guard response.status == 404 || (response.status == 412 && precondition != nil) else {
      throw bucket.storeError(for: call, response)
    }
    guard let precondition else { return true }
    // An earlier attempt, whose response was lost, may have deleted it.
    if response.mayHaveRunBefore { return try await metadata.find(key)?.info.etag != precondition }
    return false
  }
}
