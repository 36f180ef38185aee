/// Addresses as Chromium reads them (https://url.spec.whatwg.org/#concept-basic-url-parser): what
/// people would not recognise as `file:` may be one.
enum CommandURL {
  /// Pages of the web, and what they are made of.
  private static let allowed: Set<String> = [
    "http", "https", "ws", "wss", "data", "blob", "javascript",
  ]

  /// The scheme of an address that is not opened; nil: it may be.
  static func blockedScheme(of url: String) -> String? {
    blockedScheme(of: url[...].utf8, isInViewSource: false)
  }

  private static func blockedScheme(of url: Substring.UTF8View, isInViewSource: Bool) -> String? {
    // Relative to nothing: the browser refuses it.
    guard let colon = url.firstIndex(of: UInt8(ascii: ":")) else { return nil }
    // Spaces and controls in front of it do not count.
    let scheme = normalizedStart(url[..<colon].drop { $0 <= 0x20 })
    let rest = url[url.index(after: colon)...]
    switch scheme {
    case "view-source":
      // Of one page, and not of its view again.
      return isInViewSource ? scheme : blockedScheme(of: rest, isInViewSource: true)
    // All others are pages of the browser itself, `chrome:` by another name.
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
