/// The parameters of a request for one page of keys.
package struct ListRequest: Sendable, Hashable {
  /// The maximum number of entries in a page.
  package static let maximumLimit = 1000

  /// Only keys with this prefix are listed.
  package var prefix: String
  /// Only entries that sort after this, in byte order, are listed. It need not be a key.
  package var after: String?
  /// The page size, from 1 to ``maximumLimit``.
  package var limit: Int
  /// Groups keys, as in S3: those that are equal through the first delimiter after the prefix
  /// become one entry. Must not be empty.
  package var delimiter: String?
  /// Whether a value's time must be that of the client's file, if it has one. A bucket is then asked
  /// about each key. Otherwise it reports the time of the upload.
  package var needsFileTimes = false

  package init(
    prefix: String = "", after: String? = nil, limit: Int = 100, delimiter: String? = nil
  ) {
    self.prefix = prefix
    self.after = after
    self.limit = limit
    self.delimiter = delimiter
  }
}

/// One page of a listing.
package struct ListPage: Sendable, Hashable {
  package enum Entry: Sendable, Hashable {
    case object(ListedObject)
    /// A common prefix, which stands for all keys that begin with it.
    case prefix(String)

    /// The key or the common prefix.
    package var name: String {
      switch self {
      case .object(let object): object.key
      case .prefix(let prefix): prefix
      }
    }
  }

  /// In byte order.
  package var entries: [Entry]
  /// The `after` parameter for the next page, or nil on the last page.
  package var next: String?

  package init(entries: [Entry], next: String? = nil) {
    self.entries = entries
    self.next = next
  }
}

/// A key in a listing, with its metadata.
package struct ListedObject: Sendable, Hashable {
  package var key: String
  package var size: Int
  package var etag: ETag
  /// In seconds since 1970.
  package var modified: Int64

  package init(key: String, size: Int, etag: ETag, modified: Int64) {
    self.key = key
    self.size = size
    self.etag = etag
    self.modified = modified
  }

  package init(_ key: ObjectKey, _ info: ObjectInfo) {
    self.init(
      key: key.text, size: info.size, etag: info.etag, modified: info.fileTime ?? info.modified)
  }
}
