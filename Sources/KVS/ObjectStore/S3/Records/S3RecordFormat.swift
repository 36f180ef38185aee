import Core
import NIOHTTP1
import Synchronization

/// The version of the records that the replicas of a bucket share.
///
/// The object `.http-kvs/format` holds the version as a decimal number. Format 1 has no such object.
/// A replica changes nothing in a bucket with another format, because it could not see its locks.
final class S3RecordFormat: Sendable {
  private static let refreshSeconds: Int64 = 60

  private let state = Mutex<(unknownFormat: String?, refreshAt: Int64)>((nil, .min))

  /// Throws `format` if the last ``refresh(from:)`` has found another format.
  func check() throws(ObjectStoreError) {
    if let format = state.withLock({ $0.unknownFormat }) {
      throw .newerFormat(format, of: "the bucket")
    }
  }

  /// Reads the version, unless it was read recently. A failure leaves the last result.
  func refresh(from bucket: S3Bucket) async {
    let now = bucket.clock.objectTime
    guard state.withLock({ $0.refreshAt <= now }),
      let key = try? ObjectKey(bucket.recordsPrefix + "format")
    else { return }
    var call = S3Call(.GET, key)
    call.attempts = 2
    guard let response = try? await bucket.client.perform(call) else { return }
    let text = String(decoding: response.body.prefix(16), as: UTF8.self).filter { !$0.isWhitespace }
    let isNewer = response.isSuccess && Int(text) ?? 1 > 1
    state.withLock { $0 = (isNewer ? text : nil, now + Self.refreshSeconds) }
  }
}
