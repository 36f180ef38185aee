import NIOCore
import NIOHTTP1

/// Deletes values and expired objects from S3, with or without server support for conditional
/// deletes.
///
/// A removal marker is a placeholder object that makes writers wait while an expired value is
/// deleted. A `record` is an object's metadata, and a `hidden` lookup is one that S3 denied with
/// 403.
struct S3Deleter: Sendable {
  private static let maximumAttempts = 8
  /// The seconds for which a removal marker blocks writers if its process crashes.
  private static let removalSeconds: Int64 = 40
  /// The seconds that a delete request may take to reach the server.
  private static let deleteSeconds: Int64 = 20

  let bucket: S3Bucket
  let metadata: S3MetadataReader
  let locks: KeyedLock
  let cleanups: DirectoryCleanups

  func delete(_ key: ObjectKey, if condition: WriteCondition) async throws(ObjectStoreError) {
    if let restriction = try await metadata.ambiguousKeyRestriction(of: key) {
      throw restriction.error
    }
    if condition == .none { return try await deleteAnyVersion(key) }
    guard try await bucket.writeCapabilities().conditionalDeletes else {
      throw ObjectStoreError(
        .unsupported,
        "this S3 server does not support If-Match on deletes: delete without it, or write a value "
          + "with If-Match and x-kvs-ttl")
    }
    for _ in 0..<Self.maximumAttempts {
      let record = try await metadata.findLive(key)
      guard condition.holds(for: record?.info) else { throw .conditionFailed(condition) }
      guard let record else { return }
      if try await remove(key, record.info.etag) { return }
    }
    throw ObjectStoreError(.busy, "the value changes faster than it can be removed")
  }

  private func deleteAnyVersion(_ key: ObjectKey) async throws(ObjectStoreError) {
    let capabilities = await bucket.readCapabilities
    if capabilities.conditionalDeletes, !capabilities.hasDirectories {
      return try await deleteObject(key)
    }
    // MinIO accepts a write with `If-Match` if the key is missing, so those must not overlap this.
    try await locks.withLock(key, .conditionalWrite) { () async throws(ObjectStoreError) -> Void in
      // A directory, and the removal marker of another process, are not this key's value.
      switch try await metadata.lookUpAfterRemoval(key) {
      case .missing, .directory(nil): return
      case .found, .directory, .hidden: try await deleteObject(key)
      }
    }
  }

  private func deleteObject(_ key: ObjectKey, attempts: Int? = nil) async throws(ObjectStoreError) {
    if await bucket.readCapabilities.hasDirectories { cleanups.recordDelete(of: key) }
    var call = S3Call(.DELETE, key)
    call.attempts = attempts
    let response = try await bucket.client.perform(call)
    guard response.isSuccess || response.status == 404 else {
      throw bucket.storeError(for: call, response)
    }
  }

  /// Removes an expired object, but never a value that replaces it meanwhile.
  ///
  /// Without conditional deletes, a conditional write first replaces the object with a marker.
  /// Writers wait while they see the marker, so the delete that follows can only hit the marker.
  ///
  /// - Returns: Whether the object is gone.
  func removeExpired(
    _ key: ObjectKey, _ record: S3ObjectRecord
  ) async throws(ObjectStoreError) -> Bool {
    let capabilities = try await bucket.writeCapabilities()
    if capabilities.conditionalDeletes {
      return try await remove(key, record.info.etag, attempts: 1)
    }
    guard capabilities.conditionalWrites, !metadata.isBeingRemoved(record) else { return false }
    let deadline = bucket.clock.objectTime + Self.removalSeconds
    let marker = S3Write(key, WriteRequest(length: nil, expires: 0))
    var call = S3Call(.PUT, key)
    call.attempts = 1
    call.body = ByteBuffer(string: marker.id)
    call.headers = marker.headers + S3Precondition.version(record.info.etag).headers
    call.headers.append((S3ObjectRecord.removalDeadlineHeader, String(deadline)))
    let response = try await bucket.client.perform(call)
    if response.status == 412 || response.status == 404 { return false }
    guard response.isSuccess else { throw bucket.storeError(for: call, response) }
    guard bucket.clock.objectTime + Self.deleteSeconds <= deadline else { return false }
    try await deleteObject(key, attempts: 1)
    return true
  }

  /// Deletes an object if it has the given ETag. Returns false if it is missing or has another.
  private func remove(
    _ key: ObjectKey, _ etag: ETag, attempts: Int? = nil
  ) async throws(ObjectStoreError) -> Bool {
    if await bucket.readCapabilities.hasDirectories { cleanups.recordDelete(of: key) }
    var call = S3Call(.DELETE, key)
    call.attempts = attempts
    call.headers = S3Precondition.version(etag).headers
    let response = try await bucket.client.perform(call)
    if response.isSuccess { return true }
    guard response.status == 412 || response.status == 404 else {
      throw bucket.storeError(for: call, response)
    }
    // An earlier attempt, whose response was lost, may have deleted it.
    if response.mayHaveRunBefore { return try await metadata.find(key)?.info.etag != etag }
    return false
  }
}
