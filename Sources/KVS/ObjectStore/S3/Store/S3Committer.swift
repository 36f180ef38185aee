import Core
import NIOHTTP1

/// Sends the S3 request that makes a value visible, and enforces the client's write condition.
///
/// That request is `PutObject` or `CompleteMultipartUpload`. The condition is translated into an
/// ``S3Precondition``, which the server checks atomically. On a server that does not, the key's
/// ``S3BucketLocks`` make the check atomic. The translation may need a `HeadObject` lookup,
/// which returns the object's metadata (`record`), or `hidden` after a 403.
struct S3Committer: Sendable {
  /// The maximum number of attempts when other writers change the key concurrently.
  private static let maximumAttempts = 16

  let bucket: S3Bucket
  let metadata: S3MetadataReader
  let locks: KeyedLock
  let bucketLocks: S3BucketLocks
  let paths: S3PathGuard
  let index: S3ExpiryIndex

  /// Sends `call` under the key's lock, adding the precondition that the write needs.
  func commit(_ write: S3Write, by call: S3Call) async throws(ObjectStoreError) -> S3CommitResult {
    let condition = write.request.condition
    let capabilities = try await bucket.writeCapabilities()
    if let expires = write.request.expires { try await index.add(write.key, expires: expires) }
    let needsLock =
      switch condition {
      case .none: false
      case .isMissing: !capabilities.checksPreconditions(of: call)
      case .matches, .isVersion:
        !capabilities.checksPreconditions(of: call) || !capabilities.conditionalDeletes
      }
    // Requests of this process queue here, which is cheaper than contending in the bucket.
    let isExclusive = condition != .none || capabilities.needsLocks
    let result = try await locks.withLock(write.key, isExclusive ? .conditionalWrite : .write) {
      () async throws(ObjectStoreError) in
      try await bucketLocks.withLock(
        write.key, capabilities, isDelete: false, isRequired: needsLock,
        onEveryServer: write.request.isCopy || condition.comparesWriteID
      ) {
        () async throws(ObjectStoreError) in
        try await commitLocked(write, by: call, capabilities)
      }
    }
    if !capabilities.isVerified { bucket.didStoreUnverified() }
    return result
  }

  private func commitLocked(
    _ write: S3Write, by call: S3Call, _ capabilities: S3Capabilities
  ) async throws(ObjectStoreError) -> S3CommitResult {
    let condition = write.request.condition
    let isRebuildable = bucket.configuration.rebuildableKeys.contains(write.key)
    if capabilities.nestedKeys || isRebuildable, condition == .none {
      return try await send(write, by: call, precondition: .none)
    }
    if !capabilities.needsLocks, condition == .isMissing, call.method == .PUT {
      return try await send(write, by: call, precondition: .absent)
    }
    let lookup = try await metadata.lookUp(write.key)
    // Throws if the 403 means a missing permission, and not a missing key.
    if case .hidden = lookup, condition != .none,
      condition != .isMissing || !capabilities.checksPreconditions(of: call)
    {
      _ = try await metadata.find(write.key)
    }
    guard var found = S3Precondition(condition, for: lookup.record, at: bucket.clock.objectTime)
    else { throw .conditionFailed(condition) }
    if !capabilities.checksPreconditions(of: call) { found = .none }
    guard let first = try await preconditionAvoidingSameETag(found, call, write) else {
      return .sameETag
    }
    if case .found = lookup { return try await send(write, by: call, precondition: first) }
    if !capabilities.nestedKeys { try await paths.prepareToCreate(write.key, after: lookup) }
    return try await send(write, by: call, precondition: first)
  }

  /// Sends the call, and repeats it with a new precondition while the write's condition holds.
  private func send(
    _ write: S3Write, by call: S3Call, precondition first: S3Precondition
  ) async throws(ObjectStoreError) -> S3CommitResult {
    let condition = write.request.condition
    var precondition = first
    // How often the server has rejected an `If-Match` with the ETag that it reports itself.
    var mismatches = 0
    for _ in 0..<Self.maximumAttempts {
      var conditionalCall = call
      conditionalCall.headers += precondition.headers
      conditionalCall.hasTakenEffect = {
        try await metadata.lookUp(write.key, attempts: 1).record?.info.writeID == write.id
      }
      let response = try await bucket.client.perform(conditionalCall)
      if response.isSuccess { return .response(response) }
      guard response.status == 412 || response.status == 404 else {
        throw bucket.storeError(for: call, response)
      }
      // The key has changed, possibly through an attempt of this write whose response was lost.
      let lookup = try await metadata.lookUp(write.key)
      let found = lookup.record
      if let found, found.info.writeID == write.id { return .found(found) }
      if response.mayHaveRunBefore, condition != .none {
        throw ObjectStoreError(
          .unavailable,
          "the response to a write was lost, and the key has changed since", mayHaveRun: true
        )
      }
      if precondition == .none { throw bucket.storeError(for: call, response) }
      // Without read permission, there is no way to tell whether the value has expired.
      if case .hidden = lookup, response.status == 412 { throw .conditionFailed(condition) }
      guard let next = S3Precondition(condition, for: found, at: bucket.clock.objectTime) else {
        throw .conditionFailed(condition)
      }
      if response.error.code == "NoSuchUpload" {
        throw ObjectStoreError(.busy, "the upload was lost in a race with another write")
      }
      if next == precondition, response.status == 404 {
        throw ObjectStoreError(.busy, "S3 returns 404 for a write to an existing object")
      }
      if response.status == 412, let etag = next.etag, etag == precondition.etag {
        mismatches += 1
        guard mismatches <= 2 else {
          throw ObjectStoreError(.busy, "S3 rejects If-Match with the object's current ETag")
        }
        // One mismatch can be a race. After the second, try the ETag without quotes.
        precondition = mismatches == 2 ? .unquotedVersion(etag) : next
        continue
      }
      guard let safe = try await preconditionAvoidingSameETag(next, call, write) else {
        return .sameETag
      }
      precondition = safe
    }
    throw ObjectStoreError(.busy, "the value changes faster than it can be written")
  }

  // MARK: Replacing an expired value with identical content

  /// Returns a safe precondition for creating a value over an expired one.
  ///
  /// If the new value had the expired one's ETag, `If-Match` would let all concurrent creators
  /// succeed.
  ///
  /// - Returns: Nil if the value must be sent as a multipart upload to get a different ETag.
  private func preconditionAvoidingSameETag(
    _ precondition: S3Precondition, _ call: S3Call, _ write: S3Write
  ) async throws(ObjectStoreError) -> S3Precondition? {
    guard write.request.condition == .isMissing else { return precondition }
    guard case .version(let etag) = precondition, mayProduceSameETag(call, etag) else {
      return precondition
    }
    return call.method == .PUT ? nil : try await replaceExpired(write.key, etag) ?? .absent
  }

  /// Whether the write may produce the given ETag, which S3 derives from the content.
  private func mayProduceSameETag(_ call: S3Call, _ etag: ETag) -> Bool {
    guard call.method == .PUT, let body = call.body else { return etag.text.contains("-") }
    return etag.text.lowercased() == body.md5.hexString
  }

  /// Replaces an expired object with an expired marker that has a unique ETag.
  ///
  /// Of several writers that are conditional on the marker, only the first succeeds. This is for
  /// multipart values, whose ETag cannot be changed otherwise. A writer that looked the key up
  /// before the marker was written, and commits after the winner, can still succeed too.
  ///
  /// - Returns: The precondition for the write, or nil if another writer came first.
  private func replaceExpired(
    _ key: ObjectKey, _ etag: ETag
  ) async throws(ObjectStoreError) -> S3Precondition? {
    let marker = S3Write(key, WriteRequest(length: nil, expires: 0))
    var call = S3Call(.PUT, key)
    call.body = S3Body(marker.id)
    call.headers = marker.headers + S3Precondition.version(etag).headers
    let response = try await bucket.client.perform(call)
    if response.isSuccess {
      return response.etag.map { .version($0) }
    }
    guard response.status == 412 || response.status == 404 else {
      throw bucket.storeError(for: call, response)
    }
    // An earlier attempt, whose response was lost, may have written the marker.
    let found = try await metadata.find(key)
    return found?.info.writeID == marker.id ? found.map { .version($0.info.etag) } : nil
  }
}

/// The outcome of the request that makes a value visible.
enum S3CommitResult: Sendable {
  case response(S3Response)
  /// Nothing was written, because the value could get the ETag of the expired one that it replaces.
  case sameETag
  /// The response was lost, but the stored object has this write's ID.
  case found(S3ObjectRecord)
}
