import Core
import NIOHTTP1

/// One request that replaces or deletes the object of a value, and that must take effect at most once.
///
/// An attempt without an answer may reach the server at any later time. A precondition does not stop
/// it, because an ETag depends only on the content, and the key may have that content again by then.
/// Such an attempt is therefore never repeated. The change succeeds if the bucket shows that the
/// attempt has been applied, and otherwise fails with an unknown outcome.
///
/// `CompleteMultipartUpload` is the exception: an upload is completed only once, by whichever attempt.
struct S3Change: Sendable {
  enum Effect {
    /// Stores an object with this write ID.
    case write(id: String)
    case delete
  }

  enum Outcome {
    case response(S3Response)
    /// The response was lost. The record is that of the written object.
    case applied(S3ObjectRecord?)
  }

  private let call: S3Call
  private let key: ObjectKey
  private let effect: Effect
  private let replaced: S3ObjectRecord?
  private let metadata: S3MetadataReader
  /// Whether a lock keeps all others from changing the key.
  private let isExclusive: Bool

  /// - Parameter replaced: The object that the key had when it was last looked up.
  init(
    _ call: S3Call, of key: ObjectKey, _ effect: Effect, replacing replaced: S3ObjectRecord?,
    _ metadata: S3MetadataReader, _ capabilities: S3Capabilities
  ) {
    var call = call
    let isLocked = UnansweredChange.current != nil
    // Without its response, the lock would have to stay.
    if isLocked { call.cancellationDelay = metadata.bucket.configuration.silenceTimeout }
    self.call = call
    self.key = key
    self.effect = effect
    self.replaced = replaced
    self.metadata = metadata
    isExclusive = isLocked && capabilities.needsLocks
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
    for retry in 0..<max(0, (call.attempts ?? retries.attempts) - 1) {
      guard (try? await Task.sleep(for: retries.backoff.delay(forRetry: retry))) != nil else {
        break
      }
      guard let lookup = try? await metadata.lookUp(key, attempts: 1) else { continue }
      if showsEffect(lookup) {
        UnansweredChange.current?.end()
        return .applied(lookup.record)
      }
      guard mayRepeat(after: unclear, lookup) else { continue }
      switch try? await client.performUntilUnclear(call) {
      case .success(var response)?:
        if response.isSuccess { UnansweredChange.current?.end() }
        response.mayHaveRunBefore = completesUpload
        return .response(response)
      case .failure(let attempt)?:
        unclear = attempt
        noteIfUnanswered(attempt)
      case nil: throw unclear.error
      }
    }
    throw unclear.error
  }

  private var completesUpload: Bool { call.method == .POST }

  /// Keeps the key's lock, if there is one, for as long as the attempt may arrive.
  private func noteIfUnanswered(_ attempt: S3UnclearAttempt) {
    if attempt.isAnswered { return }
    UnansweredChange.current?.begin { showsEffect(try await metadata.lookUp(key, attempts: 1)) }
  }

  /// Whether a lookup proves that an attempt has been applied.
  private func showsEffect(_ lookup: S3Lookup) -> Bool {
    switch (effect, lookup) {
    case (.write(let id), _): lookup.record?.info.writeID == id
    // Without a lock, the delete may have been another client's.
    case (.delete, .missing): isExclusive
    case (.delete, _): false
    }
  }

  /// Whether an attempt that does not show in the bucket can be sent again without running twice.
  private func mayRepeat(after attempt: S3UnclearAttempt, _ lookup: S3Lookup) -> Bool {
    if completesUpload { return true }
    guard attempt.isAnswered else { return false }
    // Without a lock, others may have replaced or deleted what the attempt has written.
    let isUntouched = replaced != nil && lookup.record?.info == replaced?.info
    return isExclusive || isUntouched
  }
}
