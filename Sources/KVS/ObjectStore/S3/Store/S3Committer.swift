import Crypto
import NIOCore
import NIOHTTP1

/// Sends the request that makes a value visible, and enforces the write's condition.
///
/// That request is `PutObject` or `CompleteMultipartUpload`. The condition is translated into an
/// ``S3Precondition``, which the server checks atomically.
struct S3Committer: Sendable {
  /// How often a write looks again at what it collided with.
  private static let maximumAttempts = 16

  let bucket: S3Bucket
  let metadata: S3MetadataReader
  let locks: KeyedLock
  let paths: S3PathGuard

  /// Carries out the call that makes a value visible, under the condition of its write.
  ///
  /// - Parameter call: without the condition.
  /// - Returns: the answer, or the object's head where the answer was lost.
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
    // Tells a missing key from missing permission.
    if case .hidden = lookup, case .matches = condition { _ = try await metadata.find(write.key) }
    guard let found = try await makePrecondition(for: write, by: call, after: lookup) else {
      throw .conditionFailed(condition)
    }
    guard let first = try await avoidingSameETag(found, call, write) else { return .sameETag }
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
  /// value: it must not replace the marker of ``removeExpired(_:_:)``.
  private func makePrecondition(
    for write: S3Write, by call: S3Call, after lookup: S3Lookup
  ) async throws(ObjectStoreError) -> S3Precondition? {
    guard write.request.condition == .none else {
      return S3Precondition(write.request.condition, for: lookup.record, at: bucket.clock.now)
    }
    let capabilities = try await bucket.writeCapabilities()
    let supportsPrecondition =
      call.method == .PUT ? capabilities.conditionalWrites : capabilities.conditionalUploads
    if case .hidden = lookup { return S3Precondition.none }
    guard supportsPrecondition, !capabilities.conditionalDeletes else { return S3Precondition.none }
    return S3Precondition(.isMissing, for: lookup.record, at: bucket.clock.now)
      ?? S3Precondition.none
  }

  /// Sends the call, and repeats it with a new precondition while the write's condition holds.
  private func send(
    _ write: S3Write, by call: S3Call, precondition first: S3Precondition
  ) async throws(ObjectStoreError) -> S3CommitResult {
    let condition = write.request.condition
    var precondition = first
    // How often the version that is there was refused as another one.
    var mismatches = 0
    for _ in 0..<Self.maximumAttempts {
      var conditionalCall = call
      conditionalCall.headers += precondition.headers
      let response = try await bucket.client.perform(conditionalCall)
      if response.isSuccess { return .response(response) }
      guard response.status == 412 || response.status == 404 else {
        throw bucket.storeError(for: call, response)
      }
      // Another value is there, or none; or ours, whose answer was lost.
      let lookup = try await metadata.lookUpAfterRemoval(write.key)
      let found = lookup.record
      if let found, found.writeID == write.id { return .found(found) }
      if response.mayHaveRunBefore, condition != .none {
        throw ObjectStoreError(
          .unavailable,
          "S3 did not say what became of a write; since then another one has come", mayHaveRun: true
        )
      }
      if precondition == .none { throw bucket.storeError(for: call, response) }
      // Who may not read cannot be told that what is there has expired.
      if case .hidden = lookup, response.status == 412 { throw .conditionFailed(condition) }
      guard let next = try await self.makePrecondition(for: write, by: call, after: lookup) else {
        throw .conditionFailed(condition)
      }
      if response.error.code == "NoSuchUpload" {
        throw ObjectStoreError(.busy, "the upload was lost in a race with another write")
      }
      if next == precondition, response.status == 404 {
        throw ObjectStoreError(.busy, "S3 does not find the value that it shows")
      }
      if response.status == 412, let etag = next.etag, etag == precondition.etag {
        mismatches += 1
        guard mismatches <= 2 else {
          throw ObjectStoreError(.busy, "S3 takes the version that it shows for another one")
        }
        // The first time it may have been another one for a moment.
        precondition = mismatches == 2 ? .unquotedVersion(etag) : next
        continue
      }
      guard let safe = try await avoidingSameETag(next, call, write) else { return .sameETag }
      precondition = safe
    }
    throw ObjectStoreError(.busy, "the value changes faster than it can be written")
  }

  // MARK: Replacing an expired value with identical content

  /// What to pin a call to that creates a value over an expired one whose ETag it may share: S3 would
  /// let all who do so at the same time.
  ///
  /// - Returns: nil if the value has to go up in another way, so that it gets another ETag.
  private func avoidingSameETag(
    _ precondition: S3Precondition, _ call: S3Call, _ write: S3Write
  ) async throws(ObjectStoreError) -> S3Precondition? {
    if case .matches = write.request.condition { return precondition }
    guard case .version(let etag) = precondition, mayProduceSameETag(call, etag) else {
      return precondition
    }
    return call.method == .PUT ? nil : try await replaceExpired(write.key, etag) ?? .absent
  }

  /// Whether the ETag after a write may be the one that is there now: both come from the bytes.
  private func mayProduceSameETag(_ call: S3Call, _ etag: ETag) -> Bool {
    guard call.method == .PUT, let body = call.body else { return etag.text.contains("-") }
    return etag.text.lowercased()
      == Insecure.MD5.hash(data: Array(body.readableBytesView)).hexString
  }

  /// Puts something that has expired too, and is like nothing else, in the place of an expired value:
  /// of several who then write the same bytes over it, S3 lets only the first. For values of many
  /// parts, whose bytes cannot be given another ETag; who looked before the first of them had written
  /// still wins too, if that was within two requests.
  ///
  /// - Returns: what to pin the write to; nil if another came first, which that write then finds.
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
    // Ours, whose answer was lost?
    let found = try await metadata.find(key)
    return found?.writeID == marker.id ? found.map { .version($0.info.etag) } : nil
  }
}

/// How a write is known to have been done.
enum S3CommitResult {
  case response(S3Response)
  /// It was not: an expired value with the same ETag is there, and S3 would let all who create this
  /// one over it.
  case sameETag
  /// Its answer was lost, and the object bears its mark.
  case found(S3ObjectRecord)
}
