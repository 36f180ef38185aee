/// `host:port` as addresses have it (RFC 3986, section 3.2, without a user).
package enum HostAndPort {
  /// - Returns: nil if it is none; the host of IPv6 is without brackets.
  package static func split(_ text: Substring) -> (host: String, port: Int?)? {
    var host = text
    var port: Int?
    let afterBrackets = text.lastIndex(of: "]") ?? text.startIndex
    if let colon = text[afterBrackets...].lastIndex(of: ":") {
      let digits = text[text.index(after: colon)...]
      guard digits.utf8.allSatisfy({ (0x30...0x39).contains($0) }), let number = Int(digits),
        (1...65535).contains(number)
      else { return nil }
      port = number
      host = text[..<colon]
    }
    if host.first == "[" {
      guard host.last == "]" else { return nil }
      host = host.dropFirst().dropLast()
    } else if host.contains(":") {
      return nil
    }
    return host.isEmpty ? nil : (String(host), port)
  }

  /// - Parameters:
  ///   - host: IPv6 without brackets.
  ///   - usual: the port that goes without saying; nil: none does.
  package static func text(_ host: String, _ port: Int, unless usual: Int? = nil) -> String {
    let name = host.contains(":") ? "[\(host)]" : host
    return port == usual ? name : "\(name):\(port)"
  }
}
