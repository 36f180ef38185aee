import Core
import NIOHTTP1

/// One request that replaces or deletes the object of a value, and that must take effect at most once.
///
/// An attempt without an answer may reach the server at any later time. A precondition does not stop
/// it, because an ETag depends only on the content, and the key may have that content again by then.
/// Without a lock, such an attempt is therefore never repeated. The change succeeds if the bucket shows
/// that the attempt has been applied, and otherwise fails with an unknown outcome.
///
/// Under a lock that all changes of the key take, the attempt is repeated, and the lock then stays
/// until it expires. The late attempt can only find the key as the repeat has left it, and change nothing.
///
/// `CompleteMultipartUpload` needs no lock for that: an upload is completed only once, by whichever attempt.
///
/// `Applied` is what the bucket shows of an applied change: the written object, or nothing.
struct S3Change<Applied: Sendable>: Sendable {
  enum Outcome {
    case response(S3Response)
    /// The response was lost.
    case applied(Applied)
  }

  private let call: S3Call
  private let key: ObjectKey
  private let replaced: S3ObjectRecord?
  private let metadata: S3MetadataReader
  /// Whether a lock keeps the key from any other change.
  private let isExclusive: Bool
  /// Returns nil unless a lookup proves that an attempt has been applied.
  private let effect: @Sendable (S3Lookup) -> Applied?

  /// - Parameters:
  ///   - replaced: The object that the key had when it was last looked up.
  ///   - isLast: False if the holder of the lock will itself change the key again.
  init(
    _ call: S3Call, of key: ObjectKey, writing id: String, replacing replaced: S3ObjectRecord?,
    isLast: Bool = true, _ metadata: S3MetadataReader, _ capabilities: S3Capabilities
  ) where Applied == S3ObjectRecord {
    let isExclusive = OnDemandLock.isHeld && capabilities.needsLocks && isLast
    self.init(call, key, replaced, metadata, isExclusive: isExclusive) {
      $0.record?.info.writeID == id ? $0.record : nil
    }
  }

  /// - Parameter replaced: The object that the key had when it was last looked up.
  init(
    _ call: S3Call, of key: ObjectKey, deleting replaced: S3ObjectRecord?,
    _ metadata: S3MetadataReader, _ capabilities: S3Capabilities
  ) where Applied == Void {
    let isExclusive = OnDemandLock.isHeld && capabilities.needsLocks
    self.init(call, key, replaced, metadata, isExclusive: isExclusive) { lookup in
      // Without a lock, the delete may have been another client's.
      guard isExclusive, case .missing = lookup else { return nil }
      return ()
    }
  }

  private init(
    _ call: S3Call, _ key: ObjectKey, _ replaced: S3ObjectRecord?, _ metadata: S3MetadataReader,
    isExclusive: Bool, effect: @escaping @Sendable (S3Lookup) -> Applied?
  ) {
    var call = call
    // Without its response, the lock would have to stay.
    if OnDemandLock.isHeld { call.cancellationDelay = metadata.bucket.configuration.silenceTimeout }
    self.call = call
    self.key = key
    self.replaced = replaced
    self.metadata = metadata
    self.isExclusive = isExclusive
    self.effect = effect
  }

  /// - Throws: The errors of ``S3Client/perform(_:)``. With `mayHaveRun`, the outcome is unknown.
  func send() async throws(ObjectStoreError) -> Outcome {
    let client = metadata.bucket.client
    let retries = metadata.bucket.configuration.retries
    var unclear: S3UnclearAttempt
    switch try await client.performUntilUnclear(call) {
    case .success(let response): return .response(response)
    case .failure(let attempt): unclear = attempt
    }
    noteIfUnanswered(unclear)
    var mayArriveLate = !unclear.isAnswered
    for retry in 0..<max(0, (call.attempts ?? retries.attempts) - 1) {
      guard (try? await Task.sleep(for: retries.backoff.delay(forRetry: retry))) != nil else {
        break
      }
      guard let lookup = try? await metadata.lookUp(key, attempts: 1) else { continue }
      if let applied = effect(lookup) {
        UnansweredChange.current?.end()
        return .applied(applied)
      }
      guard mayRepeat(mayArriveLate: mayArriveLate, lookup) else { continue }
      let outcome = try? await client.performUntilUnclear(call)
      if mayArriveLate, !call.completesUpload {
        switch outcome {
        // The late attempt may have overtaken this one, which the next lookup shows.
        case .success(let response)? where !response.isSuccess: continue
        case nil: throw unclear.error
        default: UnansweredChange.current?.noteRepeat()
        }
      }
      switch outcome {
      case .success(var response)?:
        if response.isSuccess { UnansweredChange.current?.end() }
        response.mayHaveRunBefore = call.completesUpload
        return .response(response)
      case .failure(let attempt)?:
        unclear = attempt
        mayArriveLate = mayArriveLate || !attempt.isAnswered
        noteIfUnanswered(attempt)
      case nil: throw unclear.error
      }
    }
    throw unclear.error
  }

  /// Keeps the key's lock, if there is one, for as long as the attempt may arrive.
  private func noteIfUnanswered(_ attempt: S3UnclearAttempt) {
    if attempt.isAnswered { return }
    UnansweredChange.current?.begin { effect(try await metadata.lookUp(key, attempts: 1)) != nil }
  }

  /// Whether an attempt that does not show in the bucket can be sent again without undoing another change.
  private func mayRepeat(mayArriveLate: Bool, _ lookup: S3Lookup) -> Bool {
    if call.completesUpload { return true }
    if mayArriveLate { return isExclusive && UnansweredChange.current?.isInBucket == true }
    // Without a lock, others may have replaced or deleted what the attempt has written.
    let isUntouched = replaced != nil && lookup.record?.info == replaced?.info
    return isExclusive || isUntouched
  }
}
