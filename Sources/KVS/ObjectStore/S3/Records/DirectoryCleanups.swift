import Core

/// The names that SeaweedFS, an S3-compatible server, may still delete as empty directories after
/// the deletes of any replica.
///
/// After `a/b/c` is deleted, SeaweedFS 4.18 removes `a/b` and `a`. One cleanup cycle later it
/// deletes the name `a` again, even if that is a value by then. The server's cycles run in real
/// time, so this type does not use the store's clock.
struct DirectoryCleanups: Sendable {
  /// Twice the server's cleanup cycle. Each level of directories can take one cycle.
  private static let secondsPerLevel: Int64 = 20

  private let records: S3RecordDirectory

  init(_ bucket: S3Bucket) { records = S3RecordDirectory("cleanups", in: bucket) }

  /// Records the directories above a key that is about to be deleted.
  func recordDelete(of key: ObjectKey) async throws(ObjectStoreError) {
    let directories = key.segments.dropLast()
    if directories.isEmpty { return }
    // Rounding lets the deletes in one directory share a record.
    let cycle = SystemTime().objectTime / Self.secondsPerLevel + 2 + Int64(directories.count)
    let subject = S3RecordDirectory.subject(of: directories)
    do throws(ObjectStoreError) {
      try await records.put(.init(subject: subject, time: cycle * Self.secondsPerLevel))
    } catch {
      // A full server must accept deletes.
      guard error.kind == .full else { throw error.withoutEffect }
    }
  }

  /// Returns whether the server may still delete a value with this key.
  func isPending(for key: ObjectKey) async throws(ObjectStoreError) -> Bool {
    let subject = S3RecordDirectory.subject(of: key.segments)
    return try await !records.unexpired(prefix: subject, at: SystemTime().objectTime).isEmpty
  }

  func deleteExpiredRecords() async throws(ObjectStoreError) {
    try await records.deleteExpired(at: SystemTime().objectTime)
  }
}
