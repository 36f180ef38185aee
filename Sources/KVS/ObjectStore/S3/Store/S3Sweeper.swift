import Logging

/// Removes expired objects in the background. Reads check expiry themselves and do not rely on it.
struct S3Sweeper: Sendable {
  let bucket: S3Bucket
  let metadata: S3MetadataReader
  let deleter: S3Deleter
  let locks: KeyedLock
  /// Expired objects that reads and listings have found.
  let expiredObjects: AsyncStream<S3ExpiredObject>

  /// Until the task is cancelled.
  func run() async {
    await withDiscardingTaskGroup { group in
      group.addTask { for await object in expiredObjects { await self.remove(object) } }
      if let interval = bucket.configuration.sweepInterval {
        group.addTask {
          // Several processes on one bucket do not all begin at once.
          var delay = interval * Double.random(in: 0.5...1)
          while (try? await Task.sleep(for: delay)) != nil {
            await self.sweepOnce()
            delay = interval
          }
        }
      }
    }
  }

  /// Looks at every object once, slowly.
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
          // An error means that the task was cancelled.
          guard (try? await Task.sleep(for: delay)) != nil else { return }
        }
      } catch {
        if error.kind == .cancelled { return }
        return bucket.logger.warning(
          "expired values are not searched for now", metadata: ["error": "\(error)"])
      }
    } while continuation != nil
    if removed > 0 {
      bucket.logger.info("expired values were removed", metadata: ["count": "\(removed)"])
    }
  }

  /// Whether a value had expired and was removed.
  private func removeIfExpired(_ text: String) async -> Bool {
    // Others may have stored what is no key here.
    guard let key = try? ObjectKey(text), let record = try? await metadata.find(key),
      let object = S3ExpiredObject(key, record), metadata.isDueForRemoval(object)
    else { return false }
    return await remove(object)
  }

  @discardableResult
  func remove(_ object: S3ExpiredObject) async -> Bool {
    // Writes of this process wait meanwhile: one attempt only.
    await locks.withSweepLock(object.key) {
      do throws(ObjectStoreError) {
        // It may have waited to be removed for long, and have been written anew with the same bytes,
        // which the condition of the removal does not tell apart.
        guard let record = try await metadata.find(object.key, attempts: 1),
          object.isSame(as: record)
        else { return false }
        return try await deleter.removeExpired(object.key, record)
      } catch {
        if error.kind != .cancelled {
          bucket.logger.warning("an expired value was not removed", metadata: ["error": "\(error)"])
        }
        return false
      }
    }
  }
}

/// A value that was seen after its time: what one write stored, and nothing else, may go.
struct S3ExpiredObject: Sendable {
  let key: ObjectKey
  /// Alone it does not name what was seen: the same bytes, written anew, have it too.
  let etag: ETag
  let writeID: String?
  let expires: Int64

  /// Nil for a value that stays.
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
