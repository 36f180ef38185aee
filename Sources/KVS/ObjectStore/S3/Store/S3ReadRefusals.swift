import NIOHTTP1
import Synchronization

/// Finds out what it means that the server has refused to read an object.
///
/// The status alone does not tell. S3 responds with 403 to credentials that may read nothing, for an
/// object with a policy or an encryption key of its own, and in place of 404 if the credentials may
/// not list the bucket. The object `.http-kvs/read-check`, which is written on first use, shows
/// whether they can read at all.
final class S3ReadRefusals: Sendable {
  private enum ReadPermission {
    case allowed, denied
    /// The object for the check cannot be written.
    case unknown
  }

  private static let cacheSeconds: Int64 = 60

  private let cached = Mutex<(permission: ReadPermission, expires: Int64)?>(nil)

  /// Returns if the refusal means that the key is missing.
  ///
  /// - Throws: The refusal's error, with ``ObjectStoreError/isUnreadableValue`` if only this object is affected.
  func checkIsMissing(
    _ key: ObjectKey, after refusal: S3Refusal, in bucket: S3Bucket
  ) async throws(ObjectStoreError) {
    guard try await bucket.isListingAllowed() else {
      guard refusal.mayHideAbsence else { throw refusal.error }
      // A false miss costs a build cache only a rebuild. Elsewhere it could pass for an empty state.
      let isMissing: Bool
      if bucket.configuration.rebuildableKeys.contains(key) {
        isMissing = try await recentPermission(bucket) != .denied
      } else {
        isMissing = try await permission(bucket) == .allowed
      }
      guard isMissing else { throw refusal.error }
      return
    }
    // An outdated permission would have a build cache's values removed after a change of policy.
    guard (try? await bucket.isListed(key)) == true, (try? await permission(bucket)) == .allowed
    else { throw refusal.error }
    throw .unreadableValue(of: key, refusal.error)
  }

  private func recentPermission(_ bucket: S3Bucket) async throws(ObjectStoreError) -> ReadPermission
  {
    let now = bucket.clock.objectTime
    if let last = cached.withLock({ $0 }), now < last.expires { return last.permission }
    let found = try await permission(bucket)
    cached.withLock { $0 = (found, now + Self.cacheSeconds) }
    return found
  }

  private func permission(_ bucket: S3Bucket) async throws(ObjectStoreError) -> ReadPermission {
    guard let key = try? ObjectKey(bucket.recordsPrefix + "read-check") else { return .unknown }
    let read = S3Call(.GET, key)
    if try await bucket.client.perform(read).isSuccess { return .allowed }
    var write = S3Call(.PUT, key)
    write.body = S3Body("check")
    do throws(ObjectStoreError) {
      guard try await bucket.client.perform(write).isSuccess else { return .unknown }
    } catch {
      throw error.withoutEffect
    }
    return try await bucket.client.perform(read).isSuccess ? .allowed : .denied
  }
}

/// A response that denies the read of an object, or a lasting error of the server for it.
struct S3Refusal: Sendable {
  let error: ObjectStoreError
  /// Whether S3 sends the same response for a missing key, to credentials that may not list.
  let mayHideAbsence: Bool

  /// - Parameter error: What `response` means.
  /// - Returns: Nil for any other failure.
  init?(_ response: S3Response, _ error: ObjectStoreError) {
    guard error.kind == .denied else { return nil }
    self.error = error
    mayHideAbsence = response.status == 403 && ["", "AccessDenied"].contains(response.error.code)
  }

  /// - Parameter error: The error of a read that has used up its attempts.
  /// - Returns: Nil if the error cannot be the object's.
  init?(_ error: ObjectStoreError) {
    guard error.cause is S3PossibleDamage else { return nil }
    self.error = error
    mayHideAbsence = false
  }
}
