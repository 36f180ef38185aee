import Core
import NIOHTTP1

/// Sends the S3 request that makes a value visible, and enforces the client's write condition.
///
/// That request is `PutObject` or `CompleteMultipartUpload`. The condition is translated into an
/// ``S3Precondition``, which the server checks atomically. On a server that does not, the key's
/// ``S3BucketLocks`` make the check atomic. The translation may need a `HeadObject` lookup,
/// which returns the object's metadata (`record`).
///
/// A write without a condition also names the version that it replaces, so that an attempt that
/// arrives late cannot replace another. Only data that can be rebuilt is written blindly. If that
/// version cannot be read, or a sweep may be removing it, the write takes the ``OnDemandLock``. A write
/// that can name no version is sent as a multipart upload, whose abort revokes a late attempt.
struct S3Committer: Sendable {
  /// The maximum number of attempts when other writers change the key concurrently.
  private static let maximumAttempts = 64

  let bucket: S3Bucket
  let metadata: S3MetadataReader
  let locks: KeyedLock
  let bucketLock: OnDemandLock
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
    let isExclusive = !isBlind(write) || capabilities.needsLocks
    let result = try await locks.withLock(write.key, isExclusive ? .conditionalWrite : .write) {
      () async throws(ObjectStoreError) in
      try await bucketLock.run(
        write.key, capabilities, isDelete: false, isRequired: needsLock,
        onEveryServer: write.request.isCopy || condition.comparesWriteID
      ) {
        (capabilities) async throws(ObjectStoreError) in
        try await commitLocked(write, by: call, capabilities)
      }
    }
    if !capabilities.isVerified { bucket.didStoreUnverified() }
    return result
  }

  private func isBlind(_ write: S3Write) -> Bool {
    write.request.condition == .none && bucket.configuration.rebuildableKeys.contains(write.key)
  }

  private func commitLocked(
    _ write: S3Write, by call: S3Call, _ capabilities: S3Capabilities
  ) async throws(ObjectStoreError) -> S3CommitResult {
    if isBlind(write) { return try await sendBlindly(write, by: call) }
    let condition = write.request.condition
    let isChecked = capabilities.checksPreconditions(of: call)
    if condition == .none, !isChecked, capabilities.nestedKeys {
      return try await send(write, by: call, .none, replacing: nil, capabilities)
    }
    if !capabilities.needsLocks, condition == .isMissing, call.method == .PUT {
      return try await send(write, by: call, .absent, replacing: nil, capabilities)
    }
    let lookup = try await metadata.lookUp(write.key)
    // Throws if the refusal means a missing permission, and not a missing key.
    if case .refused(let refusal) = lookup, condition != .none,
      condition != .isMissing || !isChecked
    {
      try await bucket.readRefusals.checkIsMissing(write.key, after: refusal, in: bucket)
    }
    guard var found = S3Precondition(condition, for: lookup.record, at: bucket.clock.objectTime)
    else { throw .conditionFailed(condition) }
    try lockIfSwept(write.key, lookup.record, capabilities)
    let reliesOnLock = OnDemandLock.isHeld && condition == .none && !lookup.showsVersion
    if reliesOnLock, call.method == .PUT, !capabilities.needsLocks { return .needsUpload }
    if !isChecked || reliesOnLock { found = .none }
    guard
      let first = try await preconditionAvoidingSameETag(
        found, call, write, replacing: lookup.record, capabilities)
    else { return .needsUpload }
    if !lookup.isFound, !capabilities.nestedKeys {
      try await paths.prepareToCreate(write.key, after: lookup)
    }
    return try await send(write, by: call, first, replacing: lookup.record, capabilities)
  }

  private func sendBlindly(
    _ write: S3Write, by call: S3Call
  ) async throws(ObjectStoreError) -> S3CommitResult {
    let response = try await bucket.client.perform(call)
    if response.isSuccess { return .response(response) }
    // An attempt whose response was lost may have completed the upload.
    if response.status == 404, let found = try await metadata.lookUp(write.key).record,
      found.info.writeID == write.id
    {
      return .found(found)
    }
    throw bucket.storeError(for: call, response)
  }

  /// Sends the call, and repeats it with a new precondition while the write's condition holds.
  private func send(
    _ write: S3Write, by call: S3Call, _ first: S3Precondition, replacing original: S3ObjectRecord?,
    _ capabilities: S3Capabilities
  ) async throws(ObjectStoreError) -> S3CommitResult {
    let condition = write.request.condition
    var precondition = first
    var replaced = original
    // How often the server has rejected an `If-Match` with the ETag that it reports itself.
    var mismatches = 0
    for _ in 0..<Self.maximumAttempts {
      var conditionalCall = call
      conditionalCall.headers += precondition.headers
      let change = S3Change(
        conditionalCall, of: write.key, writing: write.id, replacing: replaced, metadata,
        capabilities)
      let response: S3Response
      switch try await change.send() {
      case .applied(let record): return .found(record)
      case .response(let answer): response = answer
      }
      if response.isSuccess { return .response(response) }
      // Without a probe, it is only an assumption that the server knows preconditions.
      if response.status == 501, !capabilities.isVerified, condition == .none, precondition != .none
      {
        precondition = .none
        continue
      }
      guard response.status == 412 || response.status == 404 || response.isConflict else {
        throw bucket.storeError(for: call, response)
      }
      if response.mayHaveRunBefore {
        // An attempt whose response was lost may have completed the upload.
        let found = try? await metadata.find(write.key)
        guard let found, found.info.writeID == write.id else { throw .unknownOutcome }
        UnansweredChange.current?.end()
        return .found(found)
      }
      if precondition == .none { throw bucket.storeError(for: call, response) }
      let lookup = try await metadata.lookUp(write.key)
      let found = lookup.record
      if let found, found.info.writeID == write.id { return .found(found) }
      // Without read permission, neither the version nor the expiry of the value is known.
      if lookup.isRefused, precondition == .absent, response.status == 412 {
        guard condition == .none else { throw .conditionFailed(condition) }
        if call.method == .PUT, !capabilities.needsLocks { return .needsUpload }
        try bucketLock.require(for: write.key, capabilities)
        precondition = .none
        replaced = nil
        continue
      }
      guard let next = S3Precondition(condition, for: found, at: bucket.clock.objectTime) else {
        throw .conditionFailed(condition)
      }
      if response.error.code == "NoSuchUpload" || response.isConflict {
        throw ObjectStoreError(.busy, "the upload was lost in a race with another write")
      }
      try lockIfSwept(write.key, found, capabilities)
      let isUnchanged = found != nil && found?.info == replaced?.info
      if isUnchanged, response.status == 404 {
        throw ObjectStoreError(.busy, "S3 returns 404 for a write to an existing object")
      }
      replaced = found
      if isUnchanged, let etag = next.etag {
        mismatches += 1
        guard mismatches <= 2 else {
          throw ObjectStoreError(.busy, "S3 rejects If-Match with the object's current ETag")
        }
        // One mismatch can be a race. After the second, try the ETag without quotes.
        precondition = mismatches == 2 ? .unquotedVersion(etag) : next
        continue
      }
      guard
        let safe = try await preconditionAvoidingSameETag(
          next, call, write, replacing: found, capabilities)
      else { return .needsUpload }
      precondition = safe
    }
    throw ObjectStoreError(.busy, "the value changes faster than it can be written")
  }

  /// Waits for a sweep of the replaced object. Credentials that permit no lock do not sweep either.
  private func lockIfSwept(
    _ key: ObjectKey, _ replaced: S3ObjectRecord?, _ capabilities: S3Capabilities
  ) throws(ObjectStoreError) {
    guard let replaced, metadata.mayBeSwept(replaced) else { return }
    try bucketLock.demand(for: key, capabilities)
  }

  // MARK: Replacing an expired value with identical content

  /// Returns a safe precondition for writing a value over an expired one.
  ///
  /// If the new value had the expired one's ETag, `If-Match` would let all concurrent creators
  /// succeed. A sweep whose request outlasts its lock would also remove the new value.
  ///
  /// - Returns: Nil if the value must be sent as a multipart upload to get a different ETag.
  private func preconditionAvoidingSameETag(
    _ precondition: S3Precondition, _ call: S3Call, _ write: S3Write,
    replacing replaced: S3ObjectRecord?, _ capabilities: S3Capabilities
  ) async throws(ObjectStoreError) -> S3Precondition? {
    guard let replaced, replaced.info.isExpired(at: bucket.clock.objectTime),
      case .version(let etag) = precondition, mayProduceSameETag(call, etag)
    else { return precondition }
    guard write.request.condition == .isMissing else {
      return call.method == .PUT && !capabilities.needsLocks ? nil : precondition
    }
    if call.method == .PUT { return nil }
    return try await replaceExpired(write.key, replaced, capabilities) ?? .absent
  }

  /// Whether the write may produce the given ETag, which S3 derives from the content.
  private func mayProduceSameETag(_ call: S3Call, _ etag: ETag) -> Bool {
    guard call.method == .PUT, let body = call.body else { return etag.text.contains("-") }
    return etag.text.lowercased() == body.md5.hexString
  }

  /// Replaces an expired object with an ``S3Marker``.
  ///
  /// Of several writers that are conditional on the marker, only the first succeeds. This is for
  /// multipart values, whose ETag cannot be changed otherwise. A writer that looked the key up
  /// before the marker was written, and commits after the winner, can still succeed too.
  ///
  /// - Returns: The precondition for the write, or nil if another writer came first.
  private func replaceExpired(
    _ key: ObjectKey, _ expired: S3ObjectRecord, _ capabilities: S3Capabilities
  ) async throws(ObjectStoreError) -> S3Precondition? {
    let marker = S3Marker(key)
    try await index.add(marker, capabilities)
    var call = S3Call(.PUT, key)
    call.body = marker.body
    call.headers = marker.write.headers + S3Precondition.version(expired.info.etag).headers
    let change = S3Change(
      call, of: key, writing: marker.write.id, replacing: expired, isLast: false, metadata,
      capabilities)
    switch try await change.send() {
    case .applied(let record): return .version(record.info.etag)
    case .response(let response):
      if response.isSuccess { return response.etag.map { .version($0) } }
      if response.status == 412 || response.status == 404 { return nil }
      throw bucket.storeError(for: call, response)
    }
  }
}

extension ObjectStoreError {
  fileprivate static var unknownOutcome: ObjectStoreError {
    ObjectStoreError(
      .unavailable, "the response to a write was lost, and the key has changed since",
      mayHaveRun: true)
  }
}

/// The outcome of the request that makes a value visible.
enum S3CommitResult: Sendable {
  case response(S3Response)
  /// Nothing was written, because the value must be sent as a multipart upload. It would get the ETag
  /// of the expired one that it replaces, or it replaces an object whose ETag cannot be read.
  case needsUpload
  /// The response was lost, but the stored object has this write's ID.
  case found(S3ObjectRecord)
}
