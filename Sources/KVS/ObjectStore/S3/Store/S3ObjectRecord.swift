import CloudCredentials
import HTTPClient
import NIOHTTP1

/// The metadata of an S3 object, including the headers that http-kvs adds.
///
/// - `x-amz-meta-kvs-expires`: the expiry, in seconds since 1970.
/// - `x-amz-meta-kvs-write-id`: identifies the write, in case its response is lost.
/// - `x-amz-meta-kvs-file-time`: the modification time of the client's file.
/// - `x-amz-meta-kvs-crc32`: the checksum of a value that was uploaded in one request, in
///   hexadecimal. For a multipart upload it is `full-object` if the server keeps the checksum.
/// - `x-amz-meta-kvs-artifact-tag`: Turborepo's signature of the value.
/// - `x-amz-meta-kvs-format`: the version of the object's format. Format 1 omits it.
struct S3ObjectRecord: Sendable {
  static let expiresHeader = "x-amz-meta-kvs-expires"
  static let writeIDHeader = "x-amz-meta-kvs-write-id"
  static let fileTimeHeader = "x-amz-meta-kvs-file-time"
  static let checksumHeader = "x-amz-meta-kvs-crc32"
  static let artifactTagHeader = "x-amz-meta-kvs-artifact-tag"
  private static let formatHeader = "x-amz-meta-kvs-format"
  /// The content type that S3 reports for an object that was stored without one.
  static let defaultContentType = "binary/octet-stream"

  var info: ObjectInfo
  /// The checksum of the whole value, if the response has it.
  private(set) var crc32: UInt32?
  /// The object's format, if this release does not know it.
  private var unknownFormat: String?

  /// False for the empty objects with which servers and other tools represent directories.
  var isCertainlyValue: Bool { info.size > 0 || info.writeID != nil }

  /// Parses the response headers. Throws `corrupt` if the size, ETag or modification time is
  /// missing.
  init(_ response: S3Response, size: Int? = nil) throws(ObjectStoreError) {
    guard let size = size ?? response.header("content-length").flatMap({ Int($0) }), size >= 0,
      let etag = response.etag,
      let modified = response.header("last-modified").flatMap(AWSTime.seconds(httpDate:))
    else {
      throw ObjectStoreError(
        .corrupt,
        "the S3 response lacks the size, ETag or modification time (status \(response.status))")
    }
    let type = response.header("content-type")
    // Some servers keep `aws-chunked`, although it only describes how the object was uploaded.
    let encodings = response.headers[canonicalForm: "content-encoding"].filter {
      $0 != "aws-chunked"
    }
    info = ObjectInfo(
      size: size, etag: etag,
      modified: modified,
      contentType: type == Self.defaultContentType ? nil : type,
      contentEncoding: encodings.isEmpty ? nil : encodings.joined(separator: ", "),
      expires: response.header(Self.expiresHeader).flatMap { Int64($0) })
    info.fileTime = response.header(Self.fileTimeHeader).flatMap { UInt32($0) }.map(Int64.init)
    info.writeID = response.header(Self.writeIDHeader)
    info.artifactTag = response.header(Self.artifactTagHeader)
    crc32 =
      response.header(Self.checksumHeader).flatMap { UInt32($0, radix: 16) }
      ?? S3Checksum.ofWholeObject(in: response)
    if let format = response.header(Self.formatHeader), format != "1" {
      unknownFormat = format
      // A value that cannot be understood must be neither hidden nor swept.
      info.expires = nil
    }
  }

  /// Returns the metadata for a read. Throws `format` if a newer release has written the object.
  func readableInfo(of key: ObjectKey) throws(ObjectStoreError) -> ObjectInfo {
    if let unknownFormat { throw .newerFormat(unknownFormat, of: key) }
    return info
  }
}

/// The result of looking up a key's metadata with `HeadObject`.
enum S3Lookup: Sendable {
  case found(S3ObjectRecord)
  case missing
  /// The server has a directory of this name, which may hold the key's value.
  case directory(S3ObjectRecord?)
  /// The server has denied or failed the lookup, which does not reveal whether the object exists.
  case refused(S3Refusal)

  var record: S3ObjectRecord? {
    switch self {
    case .found(let record): record
    case .directory(let record): record
    case .missing, .refused: nil
    }
  }

  var isFound: Bool { if case .found = self { true } else { false } }

  var isRefused: Bool { if case .refused = self { true } else { false } }

  /// Whether the key has no value. A directory is not a key's value.
  var isCertainlyMissing: Bool {
    switch self {
    case .missing, .directory(nil): true
    case .found, .directory, .refused: false
    }
  }

  /// Whether a precondition can name what the lookup has found.
  var showsVersion: Bool {
    switch self {
    case .found, .missing: true
    case .directory, .refused: false
    }
  }

  var isDirectory: Bool { if case .directory = self { true } else { false } }
}

/// The `Content-Range` header of a partial response (RFC 9110, section 14.4).
struct ContentRange: Sendable, Hashable {
  let range: Range<Int>
  /// The size of the whole value, in bytes.
  let size: Int

  /// Returns nil if the header is invalid or the size is unknown.
  init?(_ text: String) {
    guard text.lowercased().hasPrefix("bytes ") else { return nil }
    let parts = text.dropFirst(6).split(separator: "/", omittingEmptySubsequences: false)
    let ends = parts.first?.split(separator: "-", omittingEmptySubsequences: false) ?? []
    guard parts.count == 2, ends.count == 2, let size = Int(parts[1]), let first = Int(ends[0]),
      let last = Int(ends[1]), first >= 0, first <= last, last < size
    else { return nil }
    range = first..<(last + 1)
    self.size = size
  }
}
