/// Checks the scheme of a URL that a client wants to open.
///
/// It follows Chromium's lenient parsing (https://url.spec.whatwg.org/#concept-basic-url-parser),
/// so that an obfuscated `file:` URL is recognized.
enum CommandURL {
  /// The schemes of web content.
  private static let allowed: Set<String> = [
    "http", "https", "ws", "wss", "data", "blob", "javascript",
  ]

  /// Returns the URL's scheme if it is blocked, or nil if the URL is allowed.
  static func blockedScheme(of url: String) -> String? {
    blockedScheme(of: url[...].utf8, isInViewSource: false)
  }

  private static func blockedScheme(of url: Substring.UTF8View, isInViewSource: Bool) -> String? {
    // The browser rejects relative URLs itself.
    guard let colon = url.firstIndex(of: UInt8(ascii: ":")) else { return nil }
    // Leading spaces and control characters are ignored.
    let scheme = normalizedStart(url[..<colon].drop { $0 <= 0x20 })
    let rest = url[url.index(after: colon)...]
    switch scheme {
    case "view-source":
      // Check the inner URL. Nested `view-source:` is blocked.
      return isInViewSource ? scheme : blockedScheme(of: rest, isInViewSource: true)
    // Other `about:` pages are aliases of `chrome:` pages.
    case "about":
      let page = normalizedStart(rest).prefix { $0 != "?" && $0 != "#" }
      return page == "blank" || page == "srcdoc" ? nil : scheme
    default: return allowed.contains(scheme) ? nil : scheme
    }
  }

  /// Returns the first 64 bytes that are not tabs or line breaks, in lower case.
  private static func normalizedStart(_ text: Substring.UTF8View) -> String {
    var bytes: [UInt8] = []
    for byte in text where byte != 0x09 && byte != 0x0a && byte != 0x0d {
      bytes.append(byte)
      if bytes.count == 64 { break }
    }
    return String(decoding: bytes, as: UTF8.self).lowercased()
  }
}
