import Core
import NIOHTTP1
import Synchronization

/// The version of the records that the replicas of a bucket share.
///
/// The object `.http-kvs/format` holds the version as a decimal number. Format 1 has no such object.
/// A replica changes nothing in a bucket with another format, because it could not see its locks.
final class S3RecordFormat: Sendable {
  /// A failure has the reason why the bucket must not be changed.
  private typealias Verdict = Result<Void, ObjectStoreError>

  private static let refreshSeconds: Int64 = 60

  private let state = Mutex<(verdict: Verdict?, refreshAt: Int64)>((nil, .min))

  /// Throws unless the bucket's format is known to be this release's. Reads it only the first time.
  func check(_ bucket: S3Bucket) async throws(ObjectStoreError) {
    if let verdict = state.withLock({ $0.verdict }) { return try verdict.get() }
    try await update(from: bucket, attempts: nil).get()
  }

  /// Reads the version, unless it was read recently. A failure leaves the last result.
  func refresh(from bucket: S3Bucket) async {
    let now = bucket.clock.objectTime
    guard state.withLock({ $0.refreshAt <= now }) else { return }
    _ = try? await update(from: bucket, attempts: 2)
  }

  private func update(from bucket: S3Bucket, attempts: Int?) async throws(ObjectStoreError)
    -> Verdict
  {
    let found = try await read(from: bucket, attempts: attempts)
    let refreshAt = bucket.clock.objectTime + Self.refreshSeconds
    return state.withLock { state in
      // Credentials that can neither read nor list the records take no locks in any format.
      let verdict = found ?? state.verdict ?? .success(())
      state = (verdict, refreshAt)
      return verdict
    }
  }

  /// Returns nil if the credentials cannot tell whether the object exists.
  private func read(from bucket: S3Bucket, attempts: Int?) async throws(ObjectStoreError)
    -> Verdict?
  {
    guard let key = try? ObjectKey(bucket.recordsPrefix + "format") else { return nil }
    var call = S3Call(.GET, key)
    call.attempts = attempts
    let response = try await bucket.client.perform(call)
    if response.isSuccess { return Self.verdict(on: response.body, of: key) }
    if response.status == 404 { return .success(()) }
    let refusal = bucket.storeError(for: call, response)
    let unreadable = ObjectStoreError(refusal.kind, "cannot read \(key.text): \(refusal)")
    do throws(ObjectStoreError) {
      return try await bucket.isListed(key) ? .failure(unreadable) : .success(())
    } catch {
      guard error.kind == .denied else { throw error }
      return nil
    }
  }

  private static func verdict(on body: [UInt8], of key: ObjectKey) -> Verdict {
    let text = String(decoding: body.prefix(16), as: UTF8.self).filter { !$0.isWhitespace }
    guard let version = Int(text) else {
      return .failure(
        ObjectStoreError(.format, "the bucket's format is not a number: restore \(key.text)"))
    }
    return version > 1 ? .failure(.newerFormat(text, of: "the bucket")) : .success(())
  }
}
