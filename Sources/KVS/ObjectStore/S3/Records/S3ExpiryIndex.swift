import Core
import Crypto
import Logging
import Synchronization

/// The keys that have an expiry, in the order of their expiry. S3's listings lack metadata, so
/// without it a sweep would have to look at every object.
///
/// An entry is only a hint: its key may have been rewritten or deleted since.
final class S3ExpiryIndex: Sendable {
  private let bucket: S3Bucket
  private let records: S3RecordDirectory
  /// Whether this process has been denied an entry, which the probe cannot always foresee.
  private let isIncomplete = Atomic(false)

  init(_ bucket: S3Bucket) {
    self.bucket = bucket
    records = S3RecordDirectory("expiry", in: bucket)
  }

  /// Adds a key that is about to be written.
  func add(_ key: ObjectKey, expires: Int64) async throws(ObjectStoreError) {
    let now = bucket.clock.objectTime
    let lifetime = min(max(0, expires - now), 1 << 40)
    // Rounding up by at most a sixteenth bounds the entries of a key that is rewritten often.
    let step = Int64(1) << max(0, Int64.bitWidth - lifetime.leadingZeroBitCount - 5)
    let time = (now + lifetime + step - 1) / step * step
    let digest = SHA256.hash(data: Array(key.text.utf8)).prefix(16).hexString
    try await put(.init(time: time, rest: digest), for: key)
  }

  /// Adds a marker that is about to be written, so that listings skip it and a sweep removes it if it
  /// stays.
  ///
  /// - Returns: An entry that no other change shares, or nil if the credentials may keep none.
  @discardableResult
  func add(
    _ marker: S3Marker, _ capabilities: S3Capabilities
  ) async throws(ObjectStoreError) -> S3RecordDirectory.Record? {
    guard capabilities.mayKeepRecords else { return nil }
    let entry = S3RecordDirectory.Record(time: bucket.clock.objectTime, rest: marker.write.id)
    try await put(entry, for: marker.write.key)
    return entry
  }

  /// Removes the entry of a marker that is not in the bucket. If that fails, a sweep does it.
  func remove(_ entry: S3RecordDirectory.Record?) async {
    if let entry { try? await records.delete(entry) }
  }

  private func put(
    _ entry: S3RecordDirectory.Record, for key: ObjectKey
  ) async throws(ObjectStoreError) {
    do throws(ObjectStoreError) {
      try await records.put(entry, content: key.text)
    } catch {
      guard error.kind == .denied else { throw error }
      isIncomplete.store(true, ordering: .relaxed)
      bucket.logger.warning(
        "cannot record an expiry; the object stays in the bucket until it is read after that time",
        metadata: ["reason": "\(error)"])
    }
  }

  /// Returns false only if the index is complete and has no entries.
  func mayHaveKeys(_ capabilities: S3Capabilities) async -> Bool {
    // Credentials that may not add entries can still write values with an expiry.
    guard capabilities.mayKeepRecords, !isIncomplete.load(ordering: .relaxed) else { return true }
    return (try? await records.isEmpty()) != true
  }

  /// Calls `body` with each key whose expiry is not after `time`, and removes the entries for which
  /// it returns true.
  func drain(
    through time: Int64, _ body: (ObjectKey) async throws(ObjectStoreError) -> Bool
  ) async throws(ObjectStoreError) {
    try await records.forEachPage { (page) async throws(ObjectStoreError) in
      let due = page.filter { $0.time <= time }
      // In random order, replicas that sweep at the same time share the work.
      for record in due.shuffled() {
        guard let content = try await records.content(of: record) else { continue }
        if let key = try? ObjectKey(content), try await !body(key) { continue }
        try await records.delete(record)
      }
      return due.count == page.count
    }
  }
}
