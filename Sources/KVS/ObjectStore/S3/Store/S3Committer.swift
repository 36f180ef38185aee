import Crypto
import NIOCore
import NIOHTTP1

/// Sends the request that makes a value visible, and enforces the write's condition.
///
/// That request is `PutObject` or `CompleteMultipartUpload`. The condition is translated into an
/// ``S3Pin``, which the server checks atomically.
struct S3Committer: Sendable {
  /// How often a write looks again at what it collided with.
  private static let maximumTurns = 16

  let bucket: S3Bucket
  let metadata: S3MetadataReader
  let turns: KeyTurns
  let paths: S3PathGuard

  /// Carries out the call that makes a value visible, under the condition of its write.
  ///
  /// - Parameter call: without the condition.
  /// - Returns: the answer, or the object's head where the answer was lost.
  func store(_ write: S3Write, by call: S3Call) async throws(ObjectStoreError) -> S3Stored {
    let mode: KeyTurns.Mode = write.request.condition == .none ? .write : .conditionalWrite
    return try await turns.withTurn(write.key, mode) { () async throws(ObjectStoreError) in
      try await storeInTurn(write, by: call)
    }
  }

  private func storeInTurn(
    _ write: S3Write, by call: S3Call
  ) async throws(ObjectStoreError) -> S3Stored {
    let condition = write.request.condition
    let capabilities = try await bucket.writeCapabilities()
    if capabilities.conditionalDeletes, capabilities.nestedKeys {
      if condition == .none { return try await commit(write, by: call, pin: .none) }
      if condition == .isMissing, call.method == .PUT {
        return try await commit(write, by: call, pin: .absent)
      }
    }
    let look = try await metadata.lookAfterRemoval(write.key)
    // Tells a missing key from missing permission.
    if case .hidden = look, case .matches = condition { _ = try await metadata.record(write.key) }
    guard let found = try await pin(for: write, by: call, after: look) else {
      throw .conditionFailed(condition)
    }
    guard let first = try await distinct(found, call, write) else { return .sameBytes }
    if case .found = look { return try await commit(write, by: call, pin: first) }
    if capabilities.nestedKeys { return try await commit(write, by: call, pin: first) }
    return try await paths.withPath(
      write.key, mayHaveChildren: look.isDirectory || !capabilities.hasDirectories
    ) { () async throws(ObjectStoreError) -> S3Stored in
      try await commit(write, by: call, pin: first)
    }
  }

  /// Returns the precondition for a write, or nil if the write's own condition does not hold.
  ///
  /// Without conditional deletes, an unconditional write also needs one unless it replaces a live
  /// value: it must not replace the marker of ``removeExpired(_:_:)``.
  private func pin(
    for write: S3Write, by call: S3Call, after look: S3Look
  ) async throws(ObjectStoreError) -> S3Pin? {
    guard write.request.condition == .none else {
      return S3Pin(write.request.condition, for: look.record, at: bucket.clock.now)
    }
    let capabilities = try await bucket.writeCapabilities()
    let canPin =
      call.method == .PUT ? capabilities.conditionalWrites : capabilities.conditionalUploads
    if case .hidden = look { return S3Pin.none }
    guard canPin, !capabilities.conditionalDeletes else { return S3Pin.none }
    return S3Pin(.isMissing, for: look.record, at: bucket.clock.now) ?? S3Pin.none
  }

  /// Sends the call, and repeats it with a new precondition while the write's condition holds.
  private func commit(
    _ write: S3Write, by call: S3Call, pin first: S3Pin
  ) async throws(ObjectStoreError) -> S3Stored {
    let condition = write.request.condition
    var pin = first
    // How often the version that is there was refused as another one.
    var refusals = 0
    for _ in 0..<Self.maximumTurns {
      var pinned = call
      pinned.headers += pin.headers
      let answer = try await bucket.client.perform(pinned)
      if answer.isSuccess { return .answer(answer) }
      guard answer.status == 412 || answer.status == 404 else { throw bucket.refusal(call, answer) }
      // Another value is there, or none; or ours, whose answer was lost.
      let look = try await metadata.lookAfterRemoval(write.key)
      let found = look.record
      if let found, found.writeID == write.id { return .found(found) }
      if answer.mayHaveRunBefore, condition != .none {
        throw ObjectStoreError(
          .unavailable,
          "S3 did not say what became of a write; since then another one has come", mayHaveRun: true
        )
      }
      if pin == .none { throw bucket.refusal(call, answer) }
      // Who may not read cannot be told that what is there has expired.
      if case .hidden = look, answer.status == 412 { throw .conditionFailed(condition) }
      guard let next = try await self.pin(for: write, by: call, after: look) else {
        throw .conditionFailed(condition)
      }
      if answer.error.code == "NoSuchUpload" {
        throw ObjectStoreError(.busy, "the upload was lost in a race with another write")
      }
      if next == pin, answer.status == 404 {
        throw ObjectStoreError(.busy, "S3 does not find the value that it shows")
      }
      if answer.status == 412, let etag = next.etag, etag == pin.etag {
        refusals += 1
        guard refusals <= 2 else {
          throw ObjectStoreError(.busy, "S3 takes the version that it shows for another one")
        }
        // The first time it may have been another one for a moment.
        pin = refusals == 2 ? .bareVersion(etag) : next
        continue
      }
      guard let distinct = try await distinct(next, call, write) else { return .sameBytes }
      pin = distinct
    }
    throw ObjectStoreError(.busy, "the value changes faster than it can be written")
  }

  // MARK: Replacing an expired value with identical content

  /// What to pin a call to that creates a value over an expired one whose ETag it may share: S3 would
  /// let all who do so at the same time.
  ///
  /// - Returns: nil if the value has to go up in another way, so that it gets another ETag.
  private func distinct(
    _ pin: S3Pin, _ call: S3Call, _ write: S3Write
  ) async throws(ObjectStoreError) -> S3Pin? {
    if case .matches = write.request.condition { return pin }
    guard case .version(let etag) = pin, couldEqual(call, etag) else { return pin }
    return call.method == .PUT ? nil : try await replaceExpired(write.key, etag) ?? .absent
  }

  /// Whether the ETag after a write may be the one that is there now: both come from the bytes.
  private func couldEqual(_ call: S3Call, _ etag: ETag) -> Bool {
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
  ) async throws(ObjectStoreError) -> S3Pin? {
    let mark = S3Write(key, WriteRequest(length: nil, expires: 0))
    var call = S3Call(.PUT, key)
    call.body = ByteBuffer(string: mark.id)
    call.headers = mark.headers + S3Pin.version(etag).headers
    let answer = try await bucket.client.perform(call)
    if answer.isSuccess {
      return answer.header("etag").flatMap { ETag(header: $0) }.map { .version($0) }
    }
    guard answer.status == 412 || answer.status == 404 else { throw bucket.refusal(call, answer) }
    // Ours, whose answer was lost?
    let found = try await metadata.record(key)
    return found?.writeID == mark.id ? found.map { .version($0.info.etag) } : nil
  }
}

/// How a write is known to have been done.
enum S3Stored {
  case answer(S3Answer)
  /// It was not: an expired value with the same ETag is there, and S3 would let all who create this
  /// one over it.
  case sameBytes
  /// Its answer was lost, and the object bears its mark.
  case found(S3Record)
}
