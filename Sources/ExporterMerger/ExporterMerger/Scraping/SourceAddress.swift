import Core
import FoundationEssentials

/// Where to fetch the metrics of a source: a Prometheus exporter that exporter-merger scrapes.
package enum SourceAddress: Hashable, Sendable {
  /// An HTTP URL without user info and fragment. `authorization` is the secret header value derived
  /// from the user info.
  case http(url: String, authorization: String?)
  /// HTTP over a Unix socket; `target` is the path of the metrics, with its query.
  case unix(socket: String, target: String)
  /// A file in text format or OpenMetrics.
  case file(path: String)

  /// A description of the accepted formats, for error messages.
  package static let syntax =
    "http://host:port/path, https://…, unix:/socket, unix:/socket:/path or file:/path"

  /// Parses one of the formats in ``syntax``.
  package init?(_ text: String) {
    guard text.utf8.allSatisfy({ $0 > 0x20 && $0 != 0x7F }), text.utf8.count <= 4096,
      let colon = text.firstIndex(of: ":")
    else { return nil }
    let rest = text[text.index(after: colon)...]
    switch text[..<colon].lowercased() {
    case "http", "https": self.init(scheme: text[..<colon].lowercased(), rest)
    case "unix":
      let path = Self.path(rest)
      let socket = path.prefix { $0 != ":" }
      let target = path[socket.endIndex...].dropFirst()
      // The path must fit `sun_path`.
      guard socket.hasPrefix("/"), (2...107).contains(socket.utf8.count),
        target.isEmpty || target.hasPrefix("/")
      else { return nil }
      self = .unix(socket: String(socket), target: target.isEmpty ? "/metrics" : String(target))
    case "file":
      let path = Self.path(rest)
      guard path.hasPrefix("/"), path.utf8.count > 1 else { return nil }
      self = .file(path: String(path))
    default: return nil
    }
  }

  private init?(scheme: String, _ rest: Substring) {
    guard rest.hasPrefix("//") else { return nil }
    let rest = rest.dropFirst(2).prefix { $0 != "#" }
    let end = rest.firstIndex { "/?".contains($0) } ?? rest.endIndex
    var authority = rest[..<end]
    var authorization: String?
    if let at = authority.lastIndex(of: "@") {
      guard var user = PercentEncoding.decode(authority[..<at].utf8) else { return nil }
      // RFC 7617: the colon is there even if the password is empty.
      if !authority[..<at].contains(":") { user.append(UInt8(ascii: ":")) }
      authorization = "Basic " + Data(user).base64EncodedString()
      authority = authority[authority.index(after: at)...]
    }
    let target = rest[end...].hasPrefix("/") ? rest[end...] : "/" + rest[end...]
    // The URL keeps its original spelling, because the label is derived from it.
    let url = "\(scheme)://\(authority)\(target)"
    guard !authority.contains("%"), (try? ServerURL(url)) != nil else {
      return nil
    }
    self = .http(url: url, authorization: authorization)
  }

  /// The source's name in labels and logs, without user info and query.
  package var label: String {
    switch self {
    case .http(let url, _): String(url.prefix { $0 != "?" })
    case .unix(let socket, let target):
      "unix:\(socket):" + String(target.prefix { $0 != "?" })
    case .file(let path): "file:\(path)"
    }
  }

  /// Whether requests go over HTTP and have no `Authorization` header from user info.
  var acceptsBearerToken: Bool {
    switch self {
    case .http(_, let authorization): authorization == nil
    case .unix: true
    case .file: false
    }
  }

  var usesTLS: Bool {
    guard case .http(let url, _) = self else { return false }
    return url.hasPrefix("https:")
  }

  /// Whether the source is on this machine, where compression costs more than it saves.
  var isLocal: Bool {
    guard case .http(let url, _) = self else { return true }
    let authority = url.drop { $0 != "/" }.dropFirst(2)
    return ["localhost", "127.", "[::1]"].contains { authority.hasPrefix($0) }
  }

  /// `///path` and `/path` are the same file.
  private static func path(_ text: Substring) -> Substring {
    text.hasPrefix("///") ? text.dropFirst(2) : text
  }
}
