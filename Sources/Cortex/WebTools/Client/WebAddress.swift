import Core
package import HTTPClient

/// An `http` or `https` URL without user information or a fragment.
///
/// `ServerURL` validates the host and port. The path and query bypass `URLComponents`, because it
/// re-encodes brackets and stray percent signs, which browsers send unchanged.
package struct WebAddress: Sendable, Hashable, CustomStringConvertible {
  package let origin: HTTPOrigin
  /// The percent-encoded path. It starts with a slash.
  package let path: String
  /// The percent-encoded query, without the `?`.
  package let query: String?

  package init(origin: HTTPOrigin, path: String, query: String? = nil) {
    self.origin = origin
    self.path = path.isEmpty ? "/" : path
    self.query = query
  }

  /// Parses a URL as a browser does: ignores surrounding whitespace and the fragment, and
  /// percent-encodes unsafe characters.
  ///
  /// - Returns: Nil for another scheme, user information, or an invalid host or port.
  package init?(_ text: some StringProtocol) {
    let text = text.trimmingWhitespace()[...]
    guard let colon = text.firstIndex(of: ":") else { return nil }
    let scheme = text[..<colon].lowercased()
    let rest = text[text.index(after: colon)...]
    guard ["http", "https"].contains(scheme), rest.hasPrefix("//") else { return nil }
    let withoutSlashes = rest.dropFirst(2)
    let authority = withoutSlashes.prefix { !"/?#\\".contains($0) }
    guard let server = try? ServerURL("\(scheme)://\(authority)"), server.user == nil else {
      return nil
    }
    let origin = HTTPOrigin(
      usesTLS: scheme == "https", host: server.host.lowercased(), port: server.port)
    self.init(origin: origin, rest: withoutSlashes[authority.endIndex...])
  }

  /// `rest` holds the path, query and fragment as written.
  private init(origin: HTTPOrigin, rest: Substring) {
    let sent = rest.prefix { $0 != "#" }
    let path = sent.prefix { $0 != "?" }
    let query = path.endIndex == sent.endIndex ? nil : sent[path.endIndex...].dropFirst()
    self.init(
      origin: origin, path: Self.removingDotSegments(Self.escaped(path)),
      query: query.map(Self.escaped))
  }

  /// Resolves a link against this URL (RFC 3986, section 5.2). Returns nil for an unsupported URL.
  package func resolving(_ reference: some StringProtocol) -> WebAddress? {
    let reference = reference.trimmingWhitespace()[...]
    if let colon = reference.firstIndex(where: { ":/?#".contains($0) }), reference[colon] == ":" {
      return WebAddress(reference)
    }
    if reference.hasPrefix("//") {
      return WebAddress("\(origin.usesTLS ? "https" : "http"):\(reference)")
    }
    switch reference.first {
    case nil, "#": return self
    case "/": return WebAddress(origin: origin, rest: reference)
    case "?": return WebAddress(origin: origin, rest: path[...] + reference)
    default:
      let folder = path[...(path.lastIndex(of: "/") ?? path.startIndex)]
      return WebAddress(origin: origin, rest: folder + reference)
    }
  }

  /// A DNS name or an IP address in any notation. IPv6 has no brackets.
  package var host: String { origin.host }

  /// The path and query, as sent in the request line.
  package var target: String { path + (query.map { "?\($0)" } ?? "") }

  package var description: String { "\(origin)\(target)" }

  /// Percent-encodes the bytes that are unsafe in a request line, and removes tabs and line breaks.
  private static func escaped(_ text: Substring) -> String {
    var output: [UInt8] = []
    for byte in text.utf8 {
      if byte > 0x20, byte < 0x7f, !"\"<>`{}|^\\".utf8.contains(byte) {
        output.append(byte)
      } else if ![0x09, 0x0a, 0x0d].contains(byte) {
        PercentEncoding.appendEscape(byte, to: &output)
      }
    }
    return String(decoding: output, as: UTF8.self)
  }

  /// RFC 3986, section 5.2.4.
  private static func removingDotSegments(_ path: String) -> String {
    var segments: [Substring] = []
    let parts = path.split(separator: "/", omittingEmptySubsequences: false)
    for (index, part) in parts.enumerated() {
      let isLast = index == parts.count - 1
      switch part {
      case ".": if isLast { segments.append("") }
      case "..":
        // `..` cannot go above the root.
        if segments.count > 1 { segments.removeLast() }
        if isLast { segments.append("") }
      default: segments.append(part)
      }
    }
    let joined = segments.joined(separator: "/")
    return joined.hasPrefix("/") ? joined : "/\(joined)"
  }
}
