import Core
import NIOHTTP1
import ObjectStore

/// The target and the headers of a `COPY` or `MOVE` (RFC 4918, sections 10.2, 10.3 and 10.6).
struct TransferRequest {
  /// Neither name has the trailing slash of a directory.
  let source: ObjectKey
  let destination: ObjectKey
  let isMove: Bool
  let overwrites: Bool
  /// False for `Depth: 0`, which copies a directory without its content.
  let includesChildren: Bool

  init(_ head: HTTPRequestHead, from key: ObjectKey) throws(ErrorResponse) {
    isMove = head.method == .MOVE
    switch head.headers["overwrite"] {
    case [], ["T"], ["t"]: overwrites = true
    case ["F"], ["f"]: overwrites = false
    default: throw .badRequest("Overwrite must be T or F")
    }
    switch head.headers["depth"].map({ $0.lowercased() }) {
    case [], ["infinity"]: includesChildren = true
    case ["0"] where !isMove: includesChildren = false
    default: throw .badRequest("Depth must be infinity, or 0 for COPY")
    }
    source = try Self.name(of: key)
    destination = try Self.name(of: Self.destination(in: head.headers))
    if source == destination {
      throw ErrorResponse(.forbidden, "the source and the destination are the same")
    }
  }

  /// The permissions that the client needs for the source.
  var sourceRights: [Permission] { isMove ? [.read, .write] : [.read] }

  /// Throws a 403 if one of the two names is inside the other.
  func checkDirectories() throws(ErrorResponse) {
    let from = (source.text + "/").utf8
    let to = (destination.text + "/").utf8
    if from.starts(with: to) || to.starts(with: from) {
      throw ErrorResponse(.forbidden, "the source and the destination must not contain each other")
    }
  }

  /// Returns the new name of a key in the source directory.
  func destination(of key: ObjectKey) throws(ErrorResponse) -> ObjectKey {
    do throws(InvalidKey) {
      return try ObjectKey(
        Array(destination.text.utf8) + key.text.utf8.dropFirst(source.text.utf8.count))
    } catch {
      throw .badRequest("at the destination, \(error)")
    }
  }

  private static func destination(in headers: HTTPHeaders) throws(ErrorResponse) -> ObjectKey {
    let urls = headers["destination"]
    guard let url = urls.first, urls.count == 1,
      case .key(let key) = try RequestTarget(parsing: url)
    else { throw .badRequest("Destination must be the URL or the path of a key or directory") }
    guard url.utf8.first != UInt8(ascii: "/") else { return key }
    // A proxy may change the port and the scheme.
    let host = hostName(url.drop { $0 != "/" }.dropFirst(2).prefix { $0 != "/" })
    let own = headers[canonicalForm: "host"] + headers[canonicalForm: "x-forwarded-host"]
    guard own.contains(where: { hostName($0) == host }) else {
      throw ErrorResponse(
        .badGateway, "Destination must be on the server that Host or X-Forwarded-Host names")
    }
    return key
  }

  private static func hostName(_ authority: Substring) -> String? {
    let start = authority.lastIndex(of: "@").map { authority.index(after: $0) }
    return try? ServerURL(authority[(start ?? authority.startIndex)...]).host.lowercased()
  }

  private static func name(of key: ObjectKey) throws(ErrorResponse) -> ObjectKey {
    guard key.isDirectory else { return key }
    guard let name = try? ObjectKey(Array(key.text.utf8.dropLast())) else {
      throw .badRequest("missing key")
    }
    guard case .key = try RequestTarget(name) else { throw .badRequest("\(name) is reserved") }
    return name
  }
}
