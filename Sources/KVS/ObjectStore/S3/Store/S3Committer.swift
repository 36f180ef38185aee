import Core
import Crypto
import NIOCore
import NIOHTTP1

/// Sends the S3 request that makes a value visible, and enforces the client's write condition.
///
/// That request is `PutObject` or `CompleteMultipartUpload`. The condition is translated into an
/// ``S3Precondition``, which the server checks atomically. The translation may need a `HeadObject`
/// lookup, which returns the object's metadata (`record`), or `hidden` after a 403.
struct S3Committer: Sendable {
  /// The maximum number of attempts when other writers change the key concurrently.
  private static let maximumAttempts = 16

  let bucket: S3Bucket
  let metadata: S3MetadataReader
  let locks: KeyedLock
  let paths: S3PathGuard

  /// Sends `call` under the key's lock, adding the precondition that the write needs.
  func commit(_ write: S3Write, by call: S3Call) async throws(ObjectStoreError) -> S3CommitResult {
    let mode: KeyedLock.Mode = write.request.condition == .none ? .write : .conditionalWrite
    return try await locks.withLock(write.key, mode) { () async throws(ObjectStoreError) in
      try await commitLocked(write, by: call)
    }
  }

  private func commitLocked(
    _ write: S3Write, by call: S3Call
  ) async throws(ObjectStoreError) -> S3CommitResult {
    let condition = write.request.condition
    let capabilities = try await bucket.writeCapabilities()
    if capabilities.conditionalDeletes, capabilities.nestedKeys {
      if condition == .none { return try await send(write, by: call, precondition: .none) }
      if condition == .isMissing, call.method == .PUT {
        return try await send(write, by: call, precondition: .absent)
      }
    }
    let lookup = try await metadata.lookUpAfterRemoval(write.key)
    // Throws if the 403 means a missing permission, and not a missing key.
    if case .hidden = lookup, case .matches = condition { _ = try await metadata.find(write.key) }
    guard let found = try await makePrecondition(for: write, by: call, after: lookup) else {
      throw .conditionFailed(condition)
    }
    guard let first = try await preconditionAvoidingSameETag(found, call, write) else {
      return .sameETag
    }
    if case .found = lookup { return try await send(write, by: call, precondition: first) }
    if capabilities.nestedKeys { return try await send(write, by: call, precondition: first) }
    return try await paths.withPath(
      write.key, mayHaveChildren: lookup.isDirectory || !capabilities.hasDirectories
    ) { () async throws(ObjectStoreError) -> S3CommitResult in
      try await send(write, by: call, precondition: first)
    }
  }

  /// Returns the precondition for a write, or nil if the write's own condition does not hold.
  ///
  /// Without conditional deletes, an unconditional write also needs one unless it replaces a live
  /// value: it must not replace the placeholder that ``S3Deleter/removeExpired(_:_:)`` is about to
  /// delete.
  private func makePrecondition(
    for write: S3Write, by call: S3Call, after lookup: S3Lookup
  ) async throws(ObjectStoreError) -> S3Precondition? {
    guard write.request.condition == .none else {
      return S3Precondition(
        write.request.condition, for: lookup.record, at: bucket.clock.objectTime)
    }
    let capabilities = try await bucket.writeCapabilities()
    let supportsPrecondition =
      call.method == .PUT ? capabilities.conditionalWrites : capabilities.conditionalUploads
    if case .hidden = lookup { return S3Precondition.none }
    guard supportsPrecondition, !capabilities.conditionalDeletes else { return S3Precondition.none }
    return S3Precondition(.isMissing, for: lookup.record, at: bucket.clock.objectTime)
      ?? S3Precondition.none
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
      let response = try await bucket.client.perform(conditionalCall)
      if response.isSuccess { return .response(response) }
      guard response.status == 412 || response.status == 404 else {
        throw bucket.storeError(for: call, response)
      }
      // The key has changed, possibly through an attempt of this write whose response was lost.
      let lookup = try await metadata.lookUpAfterRemoval(write.key)
      let found = lookup.record
      if let found, found.writeID == write.id { return .found(found) }
      if response.mayHaveRunBefore, condition != .none {
        throw ObjectStoreError(
          .unavailable,
          "the response to a write was lost, and the key has changed since", mayHaveRun: true
        )
      }
      if precondition == .none { throw bucket.storeError(for: call, response) }
      // Without read permission, there is no way to tell whether the value has expired.
      if case .hidden = lookup, response.status == 412 { throw .conditionFailed(condition) }
      guard let next = try await makePrecondition(for: write, by: call, after: lookup) else {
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
    if case .matches = write.request.condition { return precondition }
    guard case .version(let etag) = precondition, mayProduceSameETag(call, etag) else {
      return precondition
    }
    return call.method == .PUT ? nil : try await replaceExpired(write.key, etag) ?? .absent
  }

  /// Whether the write may produce the given ETag, which S3 derives from the content.
  private func mayProduceSameETag(_ call: S3Call, _ etag: ETag) -> Bool {
    guard call.method == .PUT, let body = call.body else { return etag.text.contains("-") }
    return etag.text.lowercased()
      == Insecure.MD5.hash(data: Array(body.readableBytesView)).hexString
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
    call.body = ByteBuffer(string: marker.id)
    call.headers = marker.headers + S3Precondition.version(etag).headers
    let response = try await bucket.client.perform(call)
    if response.isSuccess {
      return response.header("etag").flatMap { ETag(header: $0) }.map { .version($0) }
    }
    guard response.status == 412 || response.status == 404 else {
      throw bucket.storeError(for: call, response)
    }
    // An earlier attempt, whose response was lost, may have written the marker.
    let found = try await metadata.find(key)
    return found?.writeID == marker.id ? found.map { .version($0.info.etag) } : nil
  }
}

/// The outcome of the request that makes a value visible.
enum S3CommitResult {
  case response(S3Response)
  /// Nothing was written, because the value could get the ETag of the expired one that it replaces.
  case sameETag
  /// The response was lost, but the stored object has this write's ID.
  case found(S3ObjectRecord)
}
