/// The precondition header that S3 checks atomically with a write.
///
/// S3 does not know about expiry, `If-Match: *` or lists of ETags. http-kvs evaluates those
/// against the current object, and makes the write conditional on that object being unchanged.
enum S3Precondition: Sendable, Hashable {
  case none
  case absent
  case version(ETag)
  /// For servers that compare the header literally with an unquoted ETag, such as Ceph 16.2.
  case unquotedVersion(ETag)

  var headers: [(name: String, value: String)] {
    switch self {
    case .none: []
    case .absent: [("if-none-match", "*")]
    case .version(let etag): [("if-match", etag.description)]
    case .unquotedVersion(let etag): [("if-match", etag.text)]
    }
  }

  var etag: ETag? {
    switch self {
    case .none, .absent: nil
    case .version(let etag), .unquotedVersion(let etag): etag
    }
  }

  /// Returns nil if the condition does not hold. `record` is the current object's metadata. An
  /// expired object counts as missing, and the write replaces it.
  init?(_ condition: WriteCondition, for record: S3ObjectRecord?, at now: Int64) {
    let isExpired = record?.info.isExpired(at: now) ?? false
    guard condition.holds(for: isExpired ? nil : record?.info) else { return nil }
    self = record.map { .version($0.info.etag) } ?? .absent
  }
}
