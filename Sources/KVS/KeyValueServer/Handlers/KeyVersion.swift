import ObjectStore

/// A key, and the version of its value that a request has seen.
struct KeyVersion {
  let key: ObjectKey
  let etag: ETag
}

extension ObjectStore {
  /// Deletes a value, unless another client has changed or deleted it since.
  func deleteIfUnchanged(_ version: KeyVersion) async throws(ObjectStoreError) {
    do throws(ObjectStoreError) {
      try await delete(version.key, if: .matches(.oneOf([version.etag])))
    } catch {
      guard error.kind == .conditionFailed else { throw error }
    }
  }
}

extension ObjectKey {
  /// Whether the key ends in a slash, as the path of a directory does.
  var isDirectory: Bool { text.utf8.last == UInt8(ascii: "/") }
}
