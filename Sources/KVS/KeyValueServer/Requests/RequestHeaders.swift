import Core
import NIOHTTP1
import ObjectStore

/// The request headers that the server uses, extracted in one pass, and their interpretation.
struct RequestHeaders: Hashable {
  var accept: String?
  var authorization: String?
  var contentDigest: String?
  var representationDigest: String?
  var legacyDigest: String?
  var trailer: String?
  var contentEncoding: String?
  var contentLength: String?
  var contentMD5: String?
  var contentRange: String?
  var contentType: String?
  var ifMatch: String?
  var ifNoneMatch: String?
  var ifModifiedSince: String?
  var ifUnmodifiedSince: String?
  var ifRange: String?
  var range: String?
  var origin: String?
  var expect: String?
  var timeToLive: String?
  var modified: String?
  var artifactTag: String?

  init() {}

  init(_ headers: HTTPHeaders) throws(ErrorResponse) {
    for (name, value) in headers {
      guard let header = Self.header(named: name) else { continue }
      let path = header.path
      guard let earlierValue = self[keyPath: path] else {
        self[keyPath: path] = value
        continue
      }
      // Duplicates are ambiguous: a proxy may have used a different one than this server would.
      guard header.isList else { throw .badRequest("the header \(name) appears more than once") }
      self[keyPath: path] = "\(earlierValue), \(value)"
    }
  }

  private struct Header {
    let name: String
    let path: any WritableKeyPath<RequestHeaders, String?> & Sendable
    /// Whether repeated headers are combined with commas.
    var isList = false
  }

  /// Indexed by the length of the name, which rules out most other headers without a comparison.
  private static let headersByNameLength: [[Header]] = {
    let all = [
      Header(name: "accept", path: \.accept, isList: true),
      Header(name: "authorization", path: \.authorization),
      Header(name: "content-digest", path: \.contentDigest, isList: true),
      Header(name: "repr-digest", path: \.representationDigest, isList: true),
      Header(name: "digest", path: \.legacyDigest, isList: true),
      Header(name: "trailer", path: \.trailer, isList: true),
      Header(name: "content-encoding", path: \.contentEncoding, isList: true),
      Header(name: "content-length", path: \.contentLength),
      Header(name: "content-md5", path: \.contentMD5),
      Header(name: "content-range", path: \.contentRange, isList: true),
      Header(name: "content-type", path: \.contentType),
      Header(name: "if-match", path: \.ifMatch, isList: true),
      Header(name: "if-none-match", path: \.ifNoneMatch, isList: true),
      Header(name: "if-modified-since", path: \.ifModifiedSince),
      Header(name: "if-unmodified-since", path: \.ifUnmodifiedSince),
      Header(name: "if-range", path: \.ifRange),
      Header(name: "range", path: \.range, isList: true),
      Header(name: "origin", path: \.origin),
      Header(name: "expect", path: \.expect),
      Header(name: "x-kvs-ttl", path: \.timeToLive),
      Header(name: "x-oc-mtime", path: \.modified),
      Header(name: "x-artifact-tag", path: \.artifactTag),
    ]
    let longest = all.map(\.name.utf8.count).max() ?? 0
    return (0...longest).map { length in all.filter { $0.name.utf8.count == length } }
  }()

  private static func header(named name: String) -> Header? {
    let length = name.utf8.count
    guard length < headersByNameLength.count else { return nil }
    return headersByNameLength[length].first { $0.name.equalsIgnoringCase(name) }
  }

  /// Returns the preconditions and the range of a `GET` or `HEAD`.
  ///
  /// - Parameters:
  ///   - hasRange: Whether `Range` applies, which it does only to `GET` (RFC 9110, section 14.2).
  ///   - now: In seconds since 1970.
  func readRequest(hasRange: Bool, now: Int64) throws(ErrorResponse) -> ReadRequest {
    var request = ReadRequest()
    if let ifMatch {
      request.conditions.ifMatch = try Self.tags("If-Match", ifMatch, allowsWeak: false)
    }
    if let ifNoneMatch {
      request.conditions.ifNoneMatch = try Self.tags("If-None-Match", ifNoneMatch, allowsWeak: true)
    }
    // Invalid dates are ignored (sections 13.1.3 and 13.1.4).
    request.conditions.ifModifiedSince = ifModifiedSince.flatMap {
      HTTPDate.seconds(parsing: $0, now: now)
    }
    request.conditions.ifUnmodifiedSince = ifUnmodifiedSince.flatMap {
      HTTPDate.seconds(parsing: $0, now: now)
    }
    if hasRange, let range {
      request.range = RangeHeader.range(range)
      request.rangeValidator = ifRange.map { RangeHeader.validator($0) }
    }
    return request
  }

  /// Returns the precondition of a write or delete. One that the backends cannot check is rejected,
  /// because ignoring it could overwrite another client's value.
  func writeCondition() throws(ErrorResponse) -> WriteCondition {
    guard ifUnmodifiedSince == nil else {
      throw .badRequest("If-Unmodified-Since is not supported for changes: use If-Match")
    }
    switch (ifMatch, ifNoneMatch) {
    case (nil, nil): return .none
    case (let text?, nil): return .matches(try Self.tags("If-Match", text, allowsWeak: false))
    case (nil, let text?):
      guard try Self.tags("If-None-Match", text, allowsWeak: true) == .any else {
        throw .badRequest("for changes, If-None-Match can only be *")
      }
      return .isMissing
    case (_?, _?): throw .badRequest("If-Match and If-None-Match cannot be combined")
    }
  }

  private static func tags(
    _ name: String, _ text: String, allowsWeak: Bool
  ) throws(ErrorResponse) -> ETagCondition {
    guard let condition = EntityTagList.condition(text, allowsWeak: allowsWeak) else {
      throw .badRequest(#"\#(name) must be * or a list of quoted tags: "abc", "def""#)
    }
    return condition
  }

  /// Ten years, in seconds.
  static let maximumTimeToLive = 315_360_000
  /// In bytes.
  static let maximumContentTypeLength = 256
  /// In bytes.
  private static let maximumArtifactTagLength = 600

  /// Returns the expiry that `x-kvs-ttl` sets, in seconds since 1970, or nil without that header.
  func expires(now: Int64) throws(ErrorResponse) -> Int64? {
    guard let timeToLive else { return nil }
    guard let seconds = Int(timeToLive), timeToLive.utf8.allSatisfy(\.isASCIIDigit),
      (1...Self.maximumTimeToLive).contains(seconds)
    else {
      throw .badRequest("x-kvs-ttl must be a number of seconds from 1 to \(Self.maximumTimeToLive)")
    }
    return now + Int64(seconds)
  }

  /// Returns the time in `X-OC-Mtime`, with which ownCloud's clients and rclone keep a file's
  /// modification time, in seconds since 1970. Earlier and very late times are clamped.
  func modificationTime() throws(ErrorResponse) -> Int64? {
    guard let modified else { return nil }
    guard let seconds = Int64(modified.prefix { $0 != "." }) else {
      throw .badRequest("x-oc-mtime must be a number of seconds since 1970")
    }
    return Int64(UInt32(clamping: seconds))
  }

  /// Returns Turborepo's signature of the value, which its client expects back with it.
  ///
  /// See https://turborepo.com/docs/core-concepts/remote-caching#artifact-integrity-and-authenticity-verification.
  func checkedArtifactTag() throws(ErrorResponse) -> String? {
    guard let artifactTag, !artifactTag.isEmpty else { return nil }
    guard artifactTag.utf8.count <= Self.maximumArtifactTagLength,
      artifactTag.utf8.allSatisfy({ (0x21...0x7e).contains($0) })
    else {
      throw .badRequest(
        "x-artifact-tag must have at most \(Self.maximumArtifactTagLength) visible ASCII characters"
      )
    }
    return artifactTag
  }

  /// Rejects partial and encoded bodies. A partial body would replace the whole value (RFC 9110,
  /// section 14.5), and an encoded one would be served without its `Content-Encoding`.
  func checkContent() throws(ErrorResponse) {
    if contentRange != nil {
      throw .badRequest("a value can only be replaced as a whole: content-range is not supported")
    }
    if let contentEncoding, !"identity".equalsIgnoringCase(contentEncoding) {
      throw .unsupportedEncoding
    }
  }

  /// Returns the content type, or nil if it is missing or the form type that curl sends by default.
  func explicitContentType() throws(ErrorResponse) -> String? {
    guard let contentType else { return nil }
    let essence = contentType.prefix { $0 != ";" && $0 != " " }.lowercased()
    if essence.isEmpty || essence == "application/x-www-form-urlencoded" { return nil }
    guard contentType.utf8.count <= Self.maximumContentTypeLength,
      contentType.utf8.allSatisfy({ (0x20...0x7e).contains($0) }),
      Self.isTypeAndSubtype(essence)
    else {
      throw .badRequest(
        "content-type must be a media type such as text/plain; charset=utf-8, "
          + "in at most \(Self.maximumContentTypeLength) ASCII characters")
    }
    return contentType
  }

  private static func isTypeAndSubtype(_ text: String) -> Bool {
    let parts = text.split(separator: "/", omittingEmptySubsequences: false)
    return parts.count == 2
      && parts.allSatisfy { !$0.isEmpty && $0.utf8.allSatisfy(\.isHTTPTokenByte) }
  }

  /// Whether the client accepts errors as JSON.
  var acceptsJSON: Bool {
    guard let accept else { return false }
    return accept.lowercased().split(separator: ",").contains { range in
      let type = range.prefix { $0 != ";" }.filter { $0 != " " }
      return type == "application/json" || type == "application/problem+json"
    }
  }

  /// Whether the client waits for `100 Continue` before it sends the body.
  var expectsContinue: Bool { expect.map { "100-continue".equalsIgnoringCase($0) } ?? false }
}

extension String {
  /// Compares ASCII strings case-insensitively. The receiver must be in lower case.
  func equalsIgnoringCase(_ other: some StringProtocol) -> Bool {
    utf8.elementsEqual(other.utf8) { own, byte in
      own == byte || (own == byte | 0x20 && byte >= 0x41 && byte <= 0x5a)
    }
  }
}
