import Core
import ObjectStore

/// The resource that a request addresses.
enum RequestTarget: Hashable {
  case key(ObjectKey)
  /// `/`, with its query string if there is one.
  case root(query: String?)
  /// `/healthz`
  case health
  /// `/readyz`
  case readiness
  /// `*`: the server itself, for OPTIONS.
  case server

  /// Parses the target of a request line, in origin or absolute form (RFC 9112, section 3.2).
  init(parsing text: String) throws(ErrorResponse) {
    if text == "*" {
      self = .server
      return
    }
    let rest = try Self.path(of: text)
    let path: Substring
    var query: Substring?
    if let mark = rest.utf8.firstIndex(of: UInt8(ascii: "?")) {
      path = rest[..<mark]
      query = rest[rest.utf8.index(after: mark)...]
    } else {
      path = rest
    }
    if path.isEmpty {
      self = .root(query: query.flatMap { $0.isEmpty ? nil : String($0) })
      return
    }
    self = try RequestTarget(Self.key(path))
  }

  /// Returns what a decoded path stands for. Throws a 400 if it is reserved for internal objects.
  init(_ key: ObjectKey) throws(ErrorResponse) {
    guard !StateLocks.isReserved(key.text) else {
      throw .badRequest("keys that begin with \(StateLocks.directory) are reserved for locks")
    }
    guard !key.text.utf8.starts(with: S3ObjectStore.reservedPrefix.utf8) else {
      throw .badRequest("keys that begin with \(S3ObjectStore.reservedPrefix) are reserved")
    }
    switch key.text {
    case "healthz": self = .health
    case "readyz": self = .readiness
    default: self = .key(key)
    }
  }

  /// Returns the `ID` parameter of a request target: the OpenTofu or Terraform state lock that the
  /// client holds. Other parameters of a key are ignored.
  static func lockID(in target: String) throws(ErrorResponse) -> String? {
    let query = target.utf8.drop { $0 != UInt8(ascii: "?") }.dropFirst()
    let pairs = query.split(separator: UInt8(ascii: "&")).filter { $0.starts(with: "ID=".utf8) }
    guard let pair = pairs.first else { return nil }
    guard pairs.count == 1,
      let id = PercentEncoding.decodeText(pair.dropFirst("ID=".utf8.count), plusIsSpace: true)
    else { throw .badRequest("the parameter ID must be given once, as percent-encoded UTF-8") }
    return id.isEmpty ? nil : id
  }

  /// Returns the path and query, without the leading slash.
  private static func path(of text: String) throws(ErrorResponse) -> Substring {
    // Work on bytes, because a slash and a combining mark would form a single `Character`.
    let bytes = text.utf8
    let slash = UInt8(ascii: "/")
    if bytes.first == slash { return Substring(bytes.dropFirst()) }
    // In the absolute form, which clients send to proxies, the authority is ignored.
    for scheme in ["http://", "https://"]
    where scheme.equalsIgnoringCase(Substring(bytes.prefix(scheme.utf8.count))) {
      let rest = bytes.dropFirst(scheme.utf8.count)
      guard let end = rest.firstIndex(where: { $0 == slash || $0 == UInt8(ascii: "?") }) else {
        return ""
      }
      return Substring(rest[end] == slash ? rest[end...].dropFirst() : rest[end...])
    }
    throw .badRequest("the target of the request is not a path")
  }

  private static func key(_ path: Substring) throws(ErrorResponse) -> ObjectKey {
    var bytes = Array(path.utf8)
    if bytes.contains(UInt8(ascii: "#")) {
      throw .badRequest("# in a key must be encoded as %23")
    }
    // The HTTP parser replaces invalid UTF-8 with U+FFFD, so a real one must be percent-encoded.
    if bytes.contains(0xef), path.unicodeScalars.contains("\u{FFFD}") {
      throw .badRequest("the key is not UTF-8, or contains an unencoded U+FFFD")
    }
    if bytes.contains(UInt8(ascii: "%")) {
      guard let decoded = PercentEncoding.decode(bytes) else {
        throw .badRequest("the key has a % that is not followed by two hexadecimal digits")
      }
      bytes = decoded
    }
    do throws(InvalidKey) {
      return try ObjectKey(bytes)
    } catch {
      throw .badRequest(error.description)
    }
  }
}
