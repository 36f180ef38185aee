/// Keeps keys from being created above or below other keys, on S3-compatible servers that cannot
/// hold both `a` and `a/b`. MinIO would hide `a/b` from listings, and SeaweedFS would make `a`
/// read-only.
///
/// The caller holds the key's ``S3BucketLocks``, which also cover the keys above and below it.
struct S3PathGuard: Sendable {
  private static let slash = UInt8(ascii: "/")
  private static let maximumAttempts = 4

  let deleter: S3Deleter

  /// Checks that no value is above or below a key. Expired values that are in the way are removed.
  ///
  /// - Parameter lookup: The result of looking up the key, which has no value.
  /// - Throws: `conflict`, or errors of the server.
  func prepareToCreate(_ key: ObjectKey, after lookup: S3Lookup) async throws(ObjectStoreError) {
    let capabilities = await deleter.bucket.readCapabilities
    let bytes = Array(key.text.utf8)
    for end in bytes.indices where bytes[end] == Self.slash {
      guard let parent = try? ObjectKey(Array(bytes[..<end])) else { continue }
      let found = try await deleter.bucket.headObject(parent)
      if case .refused(let refusal) = found, !refusal.mayHideAbsence { throw refusal.error }
      if found.record != nil { try await removeIfExpired(parent) }
    }
    if lookup.isDirectory || !capabilities.hasDirectories, bytes.last != Self.slash {
      try await clear(below: key)
    }
    guard capabilities.hasDirectories else { return }
    // SeaweedFS removes an empty directory later, by name. Removing it here and storing a value in
    // its place would let the server delete that value.
    if lookup.isDirectory { throw .nestedKey }
    if capabilities.mayKeepRecords, try await deleter.cleanups.isPending(for: key) {
      throw .nestedKey
    }
  }

  /// Removes the expired values below a key. Throws `conflict` at the first one that has not
  /// expired.
  private func clear(below key: ObjectKey) async throws(ObjectStoreError) {
    let request = ListRequest(prefix: key.text + "/", delimiter: "/")
    var continuation: String?
    repeat {
      let page: S3Bucket.Page
      do throws(ObjectStoreError) {
        page = try await deleter.bucket.listPage(request, continuation, limit: 100)
      } catch {
        // Without list permission the check is impossible, but no listing can lose a key either.
        guard error.kind == .denied || error.kind == .invalidKey else { throw error }
        return
      }
      for entry in page.entries {
        switch entry {
        case .object(let object):
          guard let child = try? ObjectKey(object.key) else { throw .nestedKey }
          try await removeIfExpired(child)
        case .prefix(let name):
          guard let child = try? ObjectKey(Array(name.utf8.dropLast())) else { throw .nestedKey }
          try await clear(below: child)
        }
      }
      guard page.continuation == nil || page.continuation != continuation else { throw .nestedKey }
      continuation = page.continuation
    } while continuation != nil
  }

  private func removeIfExpired(_ key: ObjectKey) async throws(ObjectStoreError) {
    let capabilities = await deleter.bucket.readCapabilities
    for _ in 0..<Self.maximumAttempts {
      let lookup = try await deleter.metadata.lookUp(key)
      if lookup.isRefused { break }
      guard let record = lookup.record else { return }
      guard record.info.isExpired(at: deleter.bucket.clock.objectTime),
        capabilities.conditionalDeletes || capabilities.mayKeepRecords
      else { break }
      if try await deleter.remove(key, record) { return }
    }
    throw .nestedKey
  }
}

extension ObjectStoreError {
  /// The other key is not named, because the client may have no right to know it.
  static var nestedKey: ObjectStoreError {
    ObjectStoreError(
      .conflict,
      "this S3 server cannot hold a key and another key below it, such as a and a/b: "
        + "delete the other key first, and allow the server time to remove its directory")
  }
}
