import NIOCore
import NIOHTTP1

/// Deletes values and expired objects from S3. A `record` is an object's metadata.
///
/// A delete names the version that it removes, so that an attempt that arrives late cannot remove
/// another. Only data that can be rebuilt is deleted blindly. If that version cannot be read, the
/// delete takes the ``OnDemandLock``, and goes through an ``S3Marker``.
struct S3Deleter: Sendable {
  private static let maximumAttempts = 64

  let bucket: S3Bucket
  let metadata: S3MetadataReader
  let locks: KeyedLock
  let bucketLocks: S3BucketLocks
  let cleanups: DirectoryCleanups
  let index: S3ExpiryIndex

  var bucketLock: OnDemandLock { OnDemandLock(bucket: bucket, locks: bucketLocks) }

  func delete(_ key: ObjectKey, if condition: WriteCondition) async throws(ObjectStoreError) {
    if let restriction = try await metadata.ambiguousKeyRestriction(of: key) {
      throw restriction.error
    }
    let capabilities = try await bucket.deleteCapabilities()
    if condition == .none, bucket.configuration.rebuildableKeys.contains(key) {
      return try await deleteBlindly(key, capabilities)
    }
    try await locks.withLock(key, .conditionalWrite) { () async throws(ObjectStoreError) in
      try await bucketLock.run(
        key, capabilities, isDelete: true,
        isRequired: condition != .none && !capabilities.conditionalDeletes,
        onEveryServer: condition.comparesWriteID
      ) { (capabilities) async throws(ObjectStoreError) in
        for _ in 0..<Self.maximumAttempts {
          if try await tryDelete(key, if: condition, capabilities) { return }
        }
        throw ObjectStoreError(.busy, "the value changes faster than it can be removed")
      }
    }
  }

  private func deleteBlindly(
    _ key: ObjectKey, _ capabilities: S3Capabilities
  ) async throws(ObjectStoreError) {
    if !capabilities.nestedKeys, try await metadata.lookUp(key).isCertainlyMissing { return }
    let call = try await prepareDelete(of: key, capabilities)
    let response = try await bucket.client.perform(call)
    guard response.isSuccess || response.status == 404 else {
      throw bucket.storeError(for: call, response)
    }
  }

  /// Returns false if the key has changed since its lookup.
  private func tryDelete(
    _ key: ObjectKey, if condition: WriteCondition, _ capabilities: S3Capabilities
  ) async throws(ObjectStoreError) -> Bool {
    if condition != .none {
      let record = try await metadata.findLive(key)
      guard condition.holds(for: record?.info) else { throw .conditionFailed(condition) }
      guard let record else { return true }
      return try await remove(key, record)
    }
    let lookup = try await metadata.lookUp(key)
    if lookup.isCertainlyMissing { return true }
    if capabilities.needsLocks {
      return try await remove(key, lookup.showsVersion ? lookup.record : nil)
    }
    if let record = lookup.record {
      // The value has expired, and only the holder of its lock may remove the object.
      return metadata.mayBeSwept(record) ? true : try await remove(key, record)
    }
    if try await isMissing(key, despite: lookup) { return true }
    try bucketLock.require(for: key, capabilities)
    return try await removeRevocably(key, nil, capabilities)
  }

  /// Like ``remove(_:_:attempts:)``, but leaves no attempt behind that could hit a later value. The
  /// caller holds the key's lock, which alone protects the removal if no marker can be used.
  func removeRevocably(
    _ key: ObjectKey, _ record: S3ObjectRecord?, _ capabilities: S3Capabilities,
    attempts: Int? = nil
  ) async throws(ObjectStoreError) -> Bool {
    let isMarker = record?.info.expires == S3Marker.expiry
    if capabilities.needsLocks || isMarker || bucket.configuration.rebuildableKeys.contains(key) {
      return try await remove(key, record, attempts: attempts)
    }
    let marker = S3Marker(key)
    var entry: S3RecordDirectory.Record?
    do throws(ObjectStoreError) {
      entry = try await index.add(marker, capabilities)
      guard try await marker.replace(record, metadata, capabilities) else {
        await index.remove(entry)
        return false
      }
    } catch {
      guard [.denied, .full].contains(error.kind), !error.mayHaveRun else { throw error }
      await index.remove(entry)
      return try await remove(key, record, attempts: attempts)
    }
    do throws(ObjectStoreError) {
      if try await remove(marker, attempts: attempts) { await index.remove(entry) }
    } catch {
      throw ObjectStoreError(error.kind, "\(error)", mayHaveRun: true)
    }
    return true
  }

  /// Returns false if the marker may still be in the bucket.
  private func remove(_ marker: S3Marker, attempts: Int?) async throws(ObjectStoreError) -> Bool {
    let key = marker.write.key
    let lookup = try await metadata.lookUp(key, attempts: attempts)
    if case .refused(let refusal) = lookup {
      // After a server error, the marker stays. It has expired, and so is no value.
      guard refusal.error.kind == .denied else { return false }
      // A policy that denies every read of this name also denies `If-Match`.
      return try await remove(key, nil, attempts: attempts)
    }
    guard let found = lookup.record?.info, found.writeID == marker.write.id else { return true }
    var call = S3Call(.DELETE, key)
    call.attempts = attempts
    call.headers = S3Precondition.version(found.etag).headers
    let response = try await bucket.client.perform(call)
    guard response.isSuccess || response.status == 404 || response.status == 412 else {
      throw bucket.storeError(for: call, response)
    }
    return true
  }

  /// Whether a lookup was refused only because the key is missing.
  private func isMissing(
    _ key: ObjectKey, despite lookup: S3Lookup
  ) async throws(ObjectStoreError) -> Bool {
    guard case .refused(let refusal) = lookup else { return false }
    do throws(ObjectStoreError) {
      try await bucket.readRefusals.checkIsMissing(key, after: refusal, in: bucket)
      return true
    } catch {
      guard error.kind == .denied || error.isUnreadableValue else { throw error }
      return false
    }
  }

  /// Deletes an object. Returns false if `record` is given, and the object is missing or has another
  /// ETag.
  ///
  /// A server without conditional deletes does not compare the ETag. The caller must then hold the
  /// key's ``S3BucketLocks``, and have looked the key up under it.
  func remove(
    _ key: ObjectKey, _ record: S3ObjectRecord?, attempts: Int? = nil
  ) async throws(ObjectStoreError) -> Bool {
    let capabilities = await bucket.readCapabilities
    var call = try await prepareDelete(of: key, capabilities)
    call.attempts = attempts
    let etag = capabilities.conditionalDeletes ? record?.info.etag : nil
    if let etag { call.headers = S3Precondition.version(etag).headers }
    let change = S3Change(call, of: key, deleting: record, metadata, capabilities)
    guard case .response(let response) = try await change.send(), !response.isSuccess else {
      return true
    }
    guard response.status == 404 || (response.status == 412 && etag != nil) else {
      throw bucket.storeError(for: call, response)
    }
    return etag == nil
  }

  private func prepareDelete(
    of key: ObjectKey, _ capabilities: S3Capabilities
  ) async throws(ObjectStoreError) -> S3Call {
    if capabilities.hasDirectories, capabilities.mayKeepRecords {
      try await cleanups.recordDelete(of: key)
    }
    return S3Call(.DELETE, key)
  }
}
