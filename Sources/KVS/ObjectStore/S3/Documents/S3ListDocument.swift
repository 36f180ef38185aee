import CloudCredentials
import Core
import XML

/// An incremental parser for one `ListObjectsV2` response.
///
/// See https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjectsV2.html.
struct S3ListDocument {
  /// Valid after ``finish()``, as is `prefixes`.
  private(set) var objects: [ListedObject] = []
  private(set) var prefixes: [String] = []
  private(set) var isTruncated = false
  private(set) var continuation: String?

  private let reader = XMLReader()
  private var path: [String] = []
  private var text = ""
  /// Whether names are URL-encoded. Servers that lack this feature omit `EncodingType`.
  private var isEncoded = false
  /// No element that is used here comes close to this length.
  private static let maximumTextBytes = 16 << 10
  private static let maximumFields = 64
  /// The children of the current `Contents` or `CommonPrefixes` element.
  private var fields: [String: String] = [:]

  /// Parses the next bytes. Also throws if an entry is incomplete or the page has too many entries.
  mutating func append(_ bytes: some Sequence<UInt8>, isFinal: Bool = false) throws(XMLError) {
    for event in try reader.parse(Array(bytes), isFinal: isFinal) {
      switch event {
      case .start(let name):
        if path.isEmpty, name != "ListBucketResult" {
          throw .malformed("the root element is not ListBucketResult")
        }
        path.append(name)
        text = ""
        if path.count == 2 { fields = [:] }
      case .text(let more):
        text += more
        guard text.utf8.count <= Self.maximumTextBytes else { throw .tooLong }
      case .end(let name):
        try end(name)
        path.removeLast()
        text = ""
      }
    }
  }

  /// Ends the document and decodes the names.
  mutating func finish() throws(XMLError) {
    try append([], isFinal: true)
    guard isEncoded else { return }
    for index in objects.indices { objects[index].key = try Self.decode(objects[index].key) }
    for index in prefixes.indices { prefixes[index] = try Self.decode(prefixes[index]) }
  }

  private static func decode(_ text: String) throws(XMLError) -> String {
    guard let decoded = PercentEncoding.decodeText(text.utf8, plusIsSpace: true) else {
      throw .malformed("a key has invalid URL encoding")
    }
    return decoded
  }

  private mutating func end(_ name: String) throws(XMLError) {
    switch (path.count, name) {
    case (3, _):
      fields[name] = text
      guard fields.count <= Self.maximumFields else { throw .tooLong }
    case (2, "Contents"): try addObject()
    case (2, "CommonPrefixes"):
      guard let prefix = fields["Prefix"] else {
        throw .malformed("CommonPrefixes lacks a Prefix")
      }
      prefixes.append(prefix)
    case (2, "EncodingType"): isEncoded = text == "url"
    case (2, "IsTruncated"): isTruncated = text == "true"
    case (2, "NextContinuationToken"): continuation = text
    default: break
    }
    guard objects.count + prefixes.count <= ListRequest.maximumLimit + 1 else {
      throw .malformed("the page has too many entries")
    }
  }

  private mutating func addObject() throws(XMLError) {
    guard let key = fields["Key"],
      let size = fields["Size"].flatMap({ Int($0) }), size >= 0,
      // `rclone serve s3` lists an empty ETag for an object that is being deleted.
      let etag = fields["ETag"].flatMap({ $0.isEmpty ? ETag("") : ETag(header: $0) }),
      let time = fields["LastModified"].flatMap(AWSTime.seconds(iso8601:))
    else { throw .malformed("an object lacks Key, Size, ETag or LastModified") }
    objects.append(
      ListedObject(key: key, size: size, etag: etag, modified: time))
  }
}
