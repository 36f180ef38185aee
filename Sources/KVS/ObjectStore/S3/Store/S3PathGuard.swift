import Synchronization

/// Keeps keys from being created above or below other keys, on S3-compatible servers that cannot
/// hold both `a` and `a/b`. MinIO would hide `a/b` from listings, and SeaweedFS would make `a`
/// read-only.
///
/// The check is atomic within a process. Two processes that create both keys within one round trip
/// can both succeed; both values are then readable.
final class S3PathGuard: Sendable {
  private static let slash = UInt8(ascii: "/")
  private static let maximumAttempts = 4

  /// The keys that this process is creating, each followed by a slash.
  private let creating = Mutex<[[UInt8]]>([])
  private let deleter: S3Deleter

  init(deleter: S3Deleter) { self.deleter = deleter }

  /// Runs `body`, which creates `key`, if no value is above or below the key. Expired values that
  /// are in the way are removed.
  ///
  /// - Parameter mayHaveChildren: False if the caller knows that nothing is below the key.
  /// - Throws: `conflict`, errors of the server, and what `body` throws.
  func withPath<Value>(
    _ key: ObjectKey, mayHaveChildren: Bool,
    _ body: () async throws(ObjectStoreError) -> Value
  ) async throws(ObjectStoreError) -> Value {
    let bytes = Array(key.text.utf8)
    let path = bytes + [Self.slash]
    let isReserved = creating.withLock { paths in
      if paths.contains(where: { $0 != path && ($0.starts(with: path) || path.starts(with: $0)) }) {
        return false
      }
      paths.append(path)
      return true
    }
    guard isReserved else { throw .nestedKey }
    defer {
      creating.withLock { paths in
        if let index = paths.firstIndex(of: path) { paths.remove(at: index) }
      }
    }
    for end in bytes.indices where bytes[end] == Self.slash {
      guard let parent = try? ObjectKey(Array(bytes[..<end])),
        try await deleter.bucket.headObject(parent).record != nil
      else { continue }
      try await removeIfExpired(parent)
    }
    if mayHaveChildren, bytes.last != Self.slash {
      try await clear(below: key)
      // SeaweedFS removes an empty directory later, by name. Removing it here and storing a value
      // in its place would let the server delete that value.
      if try await deleter.metadata.lookUp(key).isDirectory { throw .nestedKey }
    }
    if deleter.cleanups.isPending(for: key) { throw .nestedKey }
    return try await body()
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
    try await deleter.locks.withLock(key, .conditionalWrite) { () async throws(ObjectStoreError) in
      for _ in 0..<Self.maximumAttempts {
        let lookup = try await deleter.metadata.lookUpAfterRemoval(key)
        if case .hidden = lookup { throw ObjectStoreError.nestedKey }
        guard let record = lookup.record else { return }
        guard record.info.isExpired(at: deleter.bucket.clock.objectTime) else { break }
        if try await deleter.removeExpired(key, record) { return }
      }
      throw ObjectStoreError.nestedKey
    }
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
