/// The length, metadata and precondition of a write to the storage backend.
package struct WriteRequest: Sendable, Hashable {
  /// The length in bytes, if it is known. The write fails if the body has fewer or more.
  package var length: Int?
  /// The limit in bytes for a body of unknown length.
  package var maximumLength: Int
  package var contentType: String?
  package var contentEncoding: String?
  package var artifactTag: String?
  /// In seconds since 1970. Nil means never.
  package var expires: Int64?
  /// The modification time for listings, in seconds since 1970. Nil means the time of the write.
  package var fileTime: Int64?
  /// Whether this copies a value that may be deleted afterwards, if
  /// ``WriteCondition/isVersion(_:)``.
  private(set) var isCopy = false
  package var condition: WriteCondition

  package init(
    length: Int?, maximumLength: Int = .max, contentType: String? = nil, expires: Int64? = nil,
    condition: WriteCondition = .none
  ) {
    self.length = length
    self.maximumLength = maximumLength
    self.contentType = contentType
    self.expires = expires
    self.condition = condition
  }

  /// Returns a request that writes a copy of a value, with its metadata.
  package init(copying info: ObjectInfo, if condition: WriteCondition = .none) {
    self.init(
      length: info.size, contentType: info.contentType, expires: info.expires, condition: condition)
    contentEncoding = info.contentEncoding
    artifactTag = info.artifactTag
    fileTime = info.fileTime
    isCopy = true
  }

  /// Returns the metadata of the written value.
  func info(size: Int, etag: ETag, at now: Int64) -> ObjectInfo {
    var info = ObjectInfo(
      size: size, etag: etag, modified: now, contentType: contentType,
      contentEncoding: contentEncoding, expires: expires)
    info.artifactTag = artifactTag
    info.fileTime = fileTime
    return info
  }
}

/// A precondition that is checked atomically with a write. Of concurrent writers with mutually
/// exclusive conditions, exactly one succeeds.
package enum WriteCondition: Sendable, Hashable {
  case none
  /// `If-None-Match: *`: the key has no value.
  case isMissing
  /// `If-Match`: the key has a value with a matching ETag.
  case matches(ETagCondition)
  /// The value has not been written since this metadata was read, not even with the same content.
  /// On Amazon S3, a concurrent write of the same content is noticed only if it is a copy.
  case isVersion(ObjectInfo)

  /// Whether an ETag alone cannot decide the condition.
  var comparesWriteID: Bool { if case .isVersion = self { true } else { false } }

  package func holds(for info: ObjectInfo?) -> Bool {
    switch self {
    case .none: true
    case .isMissing: info == nil
    case .matches(let condition): info.map { condition.matches($0.etag) } ?? false
    case .isVersion(let version): info?.etag == version.etag && info?.writeID == version.writeID
    }
  }
}
