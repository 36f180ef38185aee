import Logging

/// Removes S3 objects whose time to live has expired, in the background. A sweep is one pass over
/// the bucket that checks each object's metadata (`record`). Reads check expiry themselves.
struct S3Sweeper: Sendable {
  let bucket: S3Bucket
  let metadata: S3MetadataReader
  let deleter: S3Deleter
  let locks: KeyedLock
  /// Expired objects that reads and listings have found.
  let expiredObjects: AsyncStream<S3ExpiredObject>

  /// Removes reported objects and sweeps periodically, until the task is cancelled.
  func run() async {
    await withDiscardingTaskGroup { group in
      group.addTask { for await object in expiredObjects { await self.remove(object) } }
      if let interval = bucket.configuration.sweepInterval {
        group.addTask {
          // Jitter keeps replicas from sweeping at the same time.
          var delay = interval * Double.random(in: 0.5...1)
          while (try? await Task.sleep(for: delay)) != nil {
            await self.sweepOnce()
            delay = interval
          }
        }
      }
    }
  }

  /// Checks every object once, at the configured rate.
  func sweepOnce() async {
    let delay = Duration.seconds(1) / max(1, bucket.configuration.sweepRate)
    var continuation: String?
    var removed = 0
    repeat {
      do throws(ObjectStoreError) {
        let page = try await bucket.listPage(
          ListRequest(prefix: bucket.configuration.keyPrefix), continuation,
          limit: ListRequest.maximumLimit)
        continuation = page.continuation
        for case .object(let object) in page.entries {
          if await removeIfExpired(object.key) { removed += 1 }
          guard (try? await Task.sleep(for: delay)) != nil else { return }
        }
      } catch {
        if error.kind == .cancelled { return }
        return bucket.logger.warning(
          "the sweep failed and will be retried", metadata: ["error": "\(error)"])
      }
    } while continuation != nil
    if removed > 0 {
      bucket.logger.info("expired values were removed", metadata: ["count": "\(removed)"])
    }
  }

  /// Removes an object if it is due for removal, and returns whether it did.
  private func removeIfExpired(_ text: String) async -> Bool {
    // Other tools may have stored objects whose names are not valid keys.
    guard let key = try? ObjectKey(text), let record = try? await metadata.find(key),
      let object = S3ExpiredObject(key, record), metadata.isDueForRemoval(object)
    else { return false }
    return await remove(object)
  }

  /// Removes an expired object unless it has been rewritten, and returns whether it did.
  @discardableResult
  func remove(_ object: S3ExpiredObject) async -> Bool {
    // Writes of this key wait for the lock, so requests are not retried.
    await locks.withSweepLock(object.key) {
      do throws(ObjectStoreError) {
        // The key may have been rewritten with the same content since it was queued. The ETag
        // precondition of the delete would not detect that.
        guard let record = try await metadata.find(object.key, attempts: 1),
          object.isSame(as: record)
        else { return false }
        return try await deleter.removeExpired(object.key, record)
      } catch {
        if error.kind != .cancelled {
          bucket.logger.warning("cannot remove an expired value", metadata: ["error": "\(error)"])
        }
        return false
      }
    }
  }
}

/// Identifies the expired result of one write. The sweep must not remove any other version.
struct S3ExpiredObject: Sendable {
  let key: ObjectKey
  /// Not sufficient alone, because a rewrite with the same content has the same ETag.
  let etag: ETag
  let writeID: String?
  let expires: Int64

  /// Returns nil if the object has no expiry.
  init?(_ key: ObjectKey, _ record: S3ObjectRecord) {
    guard let expires = record.info.expires else { return nil }
    self.key = key
    self.expires = expires
    etag = record.info.etag
    writeID = record.writeID
  }

  func isSame(as record: S3ObjectRecord) -> Bool {
    record.info.etag == etag && record.info.expires == expires && record.writeID == writeID
  }
}
