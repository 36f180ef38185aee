import Core

/// The client address of one member of an etcd cluster.
package struct EtcdAddress: Sendable, Hashable, CustomStringConvertible {
  /// A DNS name or an IP address, without brackets.
  package var host: String
  package var port: Int
  /// Whether the address has the scheme `https`.
  package var usesTLS: Bool

  package static let defaultPort = 2379

  package init(host: String, port: Int = defaultPort, usesTLS: Bool = false) {
    self.host = host
    self.port = port
    self.usesTLS = usesTLS
  }

  /// Parses `host`, `host:port` or `[::1]:2379`, optionally preceded by `http://` or `https://`.
  ///
  /// - Throws: A configuration error. It does not quote text that may contain a password.
  package init(parsing text: String) throws(EtcdError) {
    try self.init(parsing: text[...], subject: "the address", mayQuote: !text.contains("@"))
  }

  /// Parses comma-separated addresses, and reports all invalid or duplicate ones in one error.
  package static func list(parsing text: String) throws(EtcdError) -> [EtcdAddress] {
    var addresses: [EtcdAddress] = []
    var problems: [String] = []
    for (index, part) in text.split(separator: ",", omittingEmptySubsequences: false).enumerated() {
      do throws(EtcdError) {
        // A password may contain a comma, so an `@` anywhere makes every part unsafe to quote.
        addresses.append(
          try EtcdAddress(
            parsing: part, subject: "address \(index + 1)", mayQuote: !text.contains("@"),
            existing: addresses))
      } catch {
        problems.append(error.message)
      }
    }
    guard problems.isEmpty else {
      throw EtcdError(.configuration, problems.joined(separator: "; "))
    }
    return addresses
  }

  private init(
    parsing text: Substring, subject: String, mayQuote: Bool, existing addresses: [EtcdAddress] = []
  ) throws(EtcdError) {
    var text = text.drop(while: \.isWhitespace)
    while text.last?.isWhitespace == true { text.removeLast() }
    let subject = mayQuote ? "\(subject) '\(text.prefix(100))'" : subject
    func invalid(_ reason: String) -> EtcdError {
      EtcdError(.configuration, "\(subject) \(reason)")
    }

    guard !text.contains("@") else {
      throw invalid("has credentials: set them with their own options, not in an address")
    }
    let url: ServerURL
    do throws(ServerURL.ParseError) {
      url = try ServerURL(text)
    } catch {
      throw invalid(error.description)
    }
    guard [nil, "http", "https"].contains(url.scheme) else {
      throw invalid("has a scheme other than http:// or https://")
    }
    let hasPath = !url.path.isEmpty && (url.path != "/" || url.scheme == nil)
    guard !hasPath, url.query == nil, url.fragment == nil else {
      throw invalid("has a path, a query or a fragment: write host:port or https://host:port")
    }
    self.init(host: url.host, port: url.port ?? Self.defaultPort, usesTLS: url.scheme == "https")
    guard !addresses.map(\.description).contains(description) else {
      throw invalid("names a member that is already in the list")
    }
  }

  /// `host:port`, with an IPv6 address in brackets.
  package var description: String { ServerURL.authority(host: host, port: port) }
}
