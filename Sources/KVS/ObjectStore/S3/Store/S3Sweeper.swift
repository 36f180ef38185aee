import Logging

/// Removes S3 objects whose time to live has expired, in the background. A sweep is one pass over
/// the due entries of the ``S3ExpiryIndex``. Reads check expiry themselves.
///
/// A removal holds the key's lock in the bucket on every server, because a new value with the same
/// content has the ETag that the removal names. See ``OnDemandLock`` and ``S3Marker``.
struct S3Sweeper: Sendable {
  let bucket: S3Bucket
  let metadata: S3MetadataReader
  let deleter: S3Deleter
  let index: S3ExpiryIndex
  /// The keys of expired objects that reads and listings have found.
  let expiredKeys: AsyncStream<ObjectKey>

  /// Removes reported objects and sweeps periodically, until the task is cancelled.
  func run() async {
    await withDiscardingTaskGroup { group in
      group.addTask { for await key in expiredKeys { _ = await removeIfDue(key) } }
      guard let interval = bucket.configuration.sweepInterval else { return }
      // Jitter keeps replicas from sweeping at the same time.
      while (try? await Task.sleep(for: interval * Double.random(in: 0.5...1.5))) != nil {
        await bucket.recordFormat.refresh(from: bucket)
        await sweepOnce()
      }
    }
  }

  /// Removes the values that are due, and the records that other replicas have left behind.
  func sweepOnce() async {
    do throws(ObjectStoreError) {
      let capabilities = try await bucket.deleteCapabilities()
      guard capabilities.mayKeepRecords || capabilities.isFull else { return }
      let due = bucket.clock.objectTime - bucket.configuration.sweepDelay
      var usesLocks = capabilities.needsLocks
      try await index.drain(through: due) { key in
        usesLocks = true
        return await removeIfDue(key)
      }
      if usesLocks { try await deleter.bucketLocks.deleteExpiredRecords() }
      if capabilities.hasDirectories { try await deleter.cleanups.deleteExpiredRecords() }
    } catch {
      if error.kind == .cancelled { return }
      bucket.logger.warning("the sweep failed and will be retried", metadata: ["error": "\(error)"])
    }
  }

  /// Removes a key's object if it is due for removal. Returns false if that must be tried again.
  func removeIfDue(_ key: ObjectKey) async -> Bool {
    // Writes of this key wait for the lock, so lookups and deletes are not retried.
    await deleter.locks.withSweepLock(key) {
      do throws(ObjectStoreError) {
        let capabilities = try await bucket.deleteCapabilities()
        let isRebuildable = bucket.configuration.rebuildableKeys.contains(key)
        let needsLock = !isRebuildable || !capabilities.conditionalDeletes
        // A key that has been rewritten costs no lock.
        if needsLock, try await dueRecord(of: key) == nil { return true }
        return try await deleter.bucketLocks.withLock(
          key, capabilities, isDelete: true, isRequired: needsLock, onEveryServer: true
        ) { () async throws(ObjectStoreError) in
          guard let record = try await dueRecord(of: key) else { return true }
          return try await deleter.removeRevocably(key, record, capabilities, attempts: 1)
        }
      } catch {
        if error.kind != .cancelled {
          bucket.logger.warning("cannot remove an expired value", metadata: ["error": "\(error)"])
        }
        return false
      }
    }
  }

  private func dueRecord(of key: ObjectKey) async throws(ObjectStoreError) -> S3ObjectRecord? {
    guard let record = try await metadata.find(key, attempts: 1) else { return nil }
    return metadata.isDueForRemoval(record) ? record : nil
  }
}
