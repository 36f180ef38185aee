/// The metadata of a value in the key-value store.
package struct ObjectInfo: Sendable, Hashable {
  /// In bytes.
  package var size: Int
  package var etag: ETag
  /// In seconds since 1970, which is the precision of `Last-Modified`.
  package var modified: Int64
  package var contentType: String?
  /// The `Content-Encoding` with which another tool stored the value, such as `gzip`.
  package var contentEncoding: String?
  /// The time from which the value counts as missing, in seconds since 1970. Nil means never.
  package var expires: Int64?
  /// Turborepo's signature of the value, in visible ASCII characters.
  package var artifactTag: String?
  /// The modification time of the client's file, in seconds since 1970. Listings report it. It can
  /// go backward, so it is not used for preconditions.
  var fileTime: Int64?
  /// Tells apart the writes of a store whose ETag depends only on the content.
  var writeID: String?

  package init(
    size: Int, etag: ETag, modified: Int64, contentType: String? = nil,
    contentEncoding: String? = nil, expires: Int64? = nil
  ) {
    self.size = size
    self.etag = etag
    self.modified = modified
    self.contentType = contentType
    self.contentEncoding = contentEncoding
    self.expires = expires
  }

  /// Stands for the metadata of a value that cannot be read. It is not empty, so that clients try to
  /// read it, and is older than any other file, so that they replace it.
  package static let unreadable = ObjectInfo(
    size: 1, etag: ETag(validated: "unreadable"), modified: 0)

  /// - Parameter now: In seconds since 1970.
  package func isExpired(at now: Int64) -> Bool { expires.map { $0 <= now } ?? false }
}
