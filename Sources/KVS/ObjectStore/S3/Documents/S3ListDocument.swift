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
  private var depth = 0
  private var text = ""
  /// Whether names are URL-encoded. Servers that lack this feature omit `EncodingType`.
  private var isEncoded = false
  /// No element that is used here comes close to this length.
  private static let maximumTextBytes = 16 << 10
  private var fields = Fields()

  /// The children of the current `Contents` or `CommonPrefixes` element.
  private struct Fields {
    var key: String?
    var prefix: String?
    var size: Int?
    var etag: ETag?
    var modified: Int64?

    mutating func set(_ name: String, to text: String) {
      switch name {
      case "Key": key = text
      case "LastModified": modified = RFC3339Timestamp.seconds(parsing: text)
      // `rclone serve s3` lists an empty ETag for an object that is being deleted.
      case "ETag": etag = text.isEmpty ? ETag("") : ETag(header: text)
      case "Size": size = Int(text)
      case "Prefix": prefix = text
      default: break
      }
    }
  }

  /// Parses the next bytes. Also throws if an entry is incomplete or the page has too many entries.
  mutating func append(_ bytes: [UInt8], isFinal: Bool = false) throws(XMLError) {
    let reader = reader
    try reader.parse(bytes, isFinal: isFinal) { event throws(XMLError) in try read(event) }
  }

  private mutating func read(_ event: XMLReader.Event) throws(XMLError) {
    switch event {
    case .start(let name):
      if depth == 0, name != "ListBucketResult" {
        throw .malformed("the root element is not ListBucketResult")
      }
      depth += 1
      text = ""
      if depth == 2 { fields = Fields() }
    case .text(let whole):
      guard whole.utf8.count <= Self.maximumTextBytes else { throw .tooLong }
      text = whole
    case .end(let name):
      try end(name)
      depth -= 1
      text = ""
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
    guard text.utf8.contains(where: { $0 == UInt8(ascii: "%") || $0 == UInt8(ascii: "+") }) else {
      return text
    }
    guard let decoded = PercentEncoding.decodeText(text.utf8, plusIsSpace: true) else {
      throw .malformed("a key has invalid URL encoding")
    }
    return decoded
  }

  private mutating func end(_ name: String) throws(XMLError) {
    switch (depth, name) {
    case (3, _): fields.set(name, to: text)
    case (2, "Contents"): try addObject()
    case (2, "CommonPrefixes"):
      guard let prefix = fields.prefix else {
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
    guard let key = fields.key, let size = fields.size, size >= 0, let etag = fields.etag,
      let time = fields.modified
    else { throw .malformed("an object lacks Key, Size, ETag or LastModified") }
    objects.append(
      ListedObject(key: key, size: size, etag: etag, modified: time))
  }
}
