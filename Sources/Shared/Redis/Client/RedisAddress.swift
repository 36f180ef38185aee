import Core

/// The address of a Redis server, with the TLS flag, database and credentials of a URL.
package struct RedisAddress: Sendable, Hashable {
  /// A DNS name or an IP address, without brackets.
  package var host: String
  package var port: Int
  /// Whether the scheme is `rediss://`.
  package var usesTLS: Bool
  /// The path of a URL. Database 0 needs no `SELECT`.
  package var database: Int
  /// The user information of a URL.
  package var credentials: RedisCredentials?

  package static let defaultPort = 6379

  package init(
    host: String, port: Int = defaultPort, usesTLS: Bool = false, database: Int = 0,
    credentials: RedisCredentials? = nil
  ) {
    self.host = host
    self.port = port
    self.usesTLS = usesTLS
    self.database = database
    self.credentials = credentials
  }

  /// Parses `host`, `host:port`, `[::1]:6379`, `redis://[[user]:password@]host[:port][/database]`,
  /// or the same with `rediss://` for TLS.
  ///
  /// Special characters in the user and the password must be percent-encoded.
  ///
  /// - Throws: A ``RedisError/Kind/configuration`` error, which never quotes a possible password.
  package init(parsing text: String) throws(RedisError) {
    do {
      self = try Self.parse(text.trimmingWhitespace())
    } catch {
      throw RedisError(
        .configuration, address: "", "the address\(Self.quote(text, in: text)) \(error)")
    }
  }

  /// Parses comma-separated addresses, and reports all invalid ones in one error.
  ///
  /// A duplicate is an error, because a quorum of servers must be a quorum of machines.
  package static func list(parsing text: String) throws(RedisError) -> [RedisAddress] {
    var addresses: [RedisAddress] = []
    var errors: [String] = []
    let parts = text.split(separator: ",", omittingEmptySubsequences: false).map {
      $0.trimmingWhitespace()
    }
    for (index, part) in parts.enumerated() {
      do {
        let address = try parse(part)
        if addresses.contains(where: { $0.description == address.description }) {
          throw ParseError.duplicate
        }
        addresses.append(address)
      } catch {
        errors.append("address \(index + 1)\(quote(part, in: text)) \(error)")
      }
    }
    guard errors.isEmpty else {
      throw RedisError(.configuration, address: "", errors.joined(separator: "; "))
    }
    return addresses
  }

  private enum ParseError: String, Error, CustomStringConvertible {
    case scheme = "has a scheme other than redis:// or rediss://"
    case credentialsWithoutScheme =
      "has credentials: they need a scheme, redis://user:password@host:port"
    case pathWithoutScheme = "has a path: a database needs a scheme, redis://host:port/1"
    case queryOrFragment =
      "has a query or a fragment (percent-encode '?' and '#' in a password as %3F and %23)"
    case missingPassword = "has a user but no password: write user:password@, or :password@"
    case database = "has a database that is not a non-negative number"
    case duplicate = "names a server that is already in the list"

    var description: String { rawValue }
  }

  private static func parse(_ text: String) throws -> RedisAddress {
    if text.firstRange(of: "://") == nil {
      guard !text.contains("@") else { throw ParseError.credentialsWithoutScheme }
      guard !text.contains("/") else { throw ParseError.pathWithoutScheme }
    }
    guard !text.contains(where: { "?#".contains($0) }) else { throw ParseError.queryOrFragment }
    let url = try ServerURL(text)
    guard [nil, "redis", "rediss"].contains(url.scheme) else { throw ParseError.scheme }
    var address = RedisAddress(
      host: url.host, port: url.port ?? defaultPort, usesTLS: url.scheme == "rediss")
    if let user = url.user {
      guard let password = url.password, !password.isEmpty else { throw ParseError.missingPassword }
      address.credentials = RedisCredentials(
        username: user.isEmpty ? nil : user, password: password)
    }
    let path = url.path.dropFirst()
    guard let database = path.isEmpty ? 0 : Int(path), database >= 0, path.first != "+" else {
      throw ParseError.database
    }
    address.database = database
    return address
  }

  /// Quotes `part` for an error unless `text` may hold a password. The whole text is checked,
  /// because a comma in a password spreads it over several parts.
  private static func quote(_ part: String, in text: String) -> String {
    text.contains("@") || text.firstRange(of: "://") != nil ? "" : " '\(part.prefix(100))'"
  }
}

extension RedisAddress: CustomStringConvertible, CustomDebugStringConvertible {
  /// `host:port`, with an IPv6 address in brackets. It has no credentials, so it is safe to log.
  package var description: String { ServerURL.authority(host: host, port: port) }

  package var debugDescription: String { description }
}
