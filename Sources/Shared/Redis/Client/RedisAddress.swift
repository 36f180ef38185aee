import Core

/// The address of a Redis server, with the TLS settings, database and credentials of a URL.
package struct RedisAddress: Sendable, Hashable {
  /// A DNS name or an IP address, without brackets.
  package var host: String
  package var port: Int
  /// Whether the scheme is `rediss://`.
  package var usesTLS: Bool
  /// The path of a URL. Database 0 needs no `SELECT`.
  package var database: Int
  /// The user information of a URL, if it has a password.
  package var credentials: RedisCredentials?
  /// The user of a URL without a password.
  package var username: String?
  /// The parameter `password-file`.
  package var passwordFile: String?
  /// The parameters `ca-file`, `certificate-file`, `key-file` and `server-name`; nil without any.
  package var tls: RedisTLS?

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

  /// Parses `host`, `host:port`, `[::1]:6379`, or a URL with the scheme `redis`, or `rediss` for TLS:
  ///
  /// ```
  /// rediss://user@host:6380/2?password-file=/secrets/password&ca-file=/secrets/ca.crt
  /// ```
  ///
  /// Special characters in the user, a password and the parameters must be percent-encoded.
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

  /// Returns the credentials for a new connection. It reads the password file, which may change.
  ///
  /// - Parameter fallback: Has the parts that the URL lacks.
  /// - Throws: A ``RedisError/Kind/configuration`` error if the file cannot be read, or the user
  ///   has no password.
  package func login(fallback: RedisCredentials?) throws(RedisError) -> RedisCredentials? {
    if let credentials { return credentials }
    var password = fallback?.password
    if let passwordFile {
      password = try? SmallFile.secret(of: SmallFile.read(passwordFile, limit: 1 << 20))
      guard password != nil else {
        throw RedisError(
          .configuration, address: description, "\(passwordFile) is empty or cannot be read")
      }
    }
    guard password != nil || username == nil else {
      throw RedisError(
        .configuration, address: description, "the user has no password: add ?password-file=PATH")
    }
    return password.map { RedisCredentials(username: username ?? fallback?.username, password: $0) }
  }

  private enum ParseError: String, Error, CustomStringConvertible {
    case scheme = "has a scheme other than redis:// or rediss://"
    case credentialsWithoutScheme =
      "has credentials: they need a scheme, redis://user:password@host:port"
    case pathWithoutScheme = "has a path: a database needs a scheme, redis://host:port/1"
    case query = """
      has a query other than password-file, ca-file, certificate-file, key-file and server-name \
      (percent-encode '?' and '#' in a password as %3F and %23)
      """
    case tlsWithoutScheme = "has TLS parameters: they need the scheme rediss://"
    case missingPassword = "has a colon after the user, but no password"
    case twoPasswords = "has both a password and a password-file"
    case database = "has a database that is not a non-negative number"
    case duplicate = "names a server that is already in the list"

    var description: String { rawValue }
  }

  private static func parse(_ text: String) throws -> RedisAddress {
    if text.firstRange(of: "://") == nil {
      guard !text.contains("@") else { throw ParseError.credentialsWithoutScheme }
      guard !text.contains("/") else { throw ParseError.pathWithoutScheme }
    }
    guard !text.contains("#"), !text.drop(while: { $0 != "?" }).contains("@") else {
      throw ParseError.query
    }
    let url = try ServerURL(text)
    guard [nil, "redis", "rediss"].contains(url.scheme) else { throw ParseError.scheme }
    var address = RedisAddress(
      host: url.host, port: url.port ?? defaultPort, usesTLS: url.scheme == "rediss")
    for parameter in url.query?.split(separator: "&") ?? [] { try address.apply(parameter) }
    let user = url.user?.isEmpty == false ? url.user : nil
    if let password = url.password {
      guard !password.isEmpty else { throw ParseError.missingPassword }
      guard address.passwordFile == nil else { throw ParseError.twoPasswords }
      address.credentials = RedisCredentials(username: user, password: password)
    } else {
      address.username = user
    }
    let path = url.path.dropFirst()
    guard let database = path.isEmpty ? 0 : Int(path), database >= 0, path.first != "+" else {
      throw ParseError.database
    }
    address.database = database
    return address
  }

  private mutating func apply(_ parameter: Substring) throws(ParseError) {
    let parts = parameter.split(separator: "=", maxSplits: 1)
    guard parts.count == 2, let value = PercentEncoding.decodeText(parts[1].utf8) else {
      throw .query
    }
    var settings = tls ?? RedisTLS()
    switch parts[0] {
    case "password-file": passwordFile = value
    case "ca-file": settings.caFile = value
    case "certificate-file": settings.certificateFile = value
    case "key-file": settings.keyFile = value
    case "server-name": settings.serverName = value
    default: throw .query
    }
    guard settings != RedisTLS() else { return }
    guard usesTLS else { throw .tlsWithoutScheme }
    tls = settings
  }

  /// Returns the TLS settings, or nil for plain TCP.
  ///
  /// - Parameter fallback: Has the parts that the URL lacks. It enables TLS whatever the scheme.
  package func tls(fallback: RedisTLS?) -> RedisTLS? {
    guard usesTLS || fallback != nil else { return nil }
    return RedisTLS(
      caFile: tls?.caFile ?? fallback?.caFile,
      certificateFile: tls?.certificateFile ?? fallback?.certificateFile,
      keyFile: tls?.keyFile ?? fallback?.keyFile,
      serverName: tls?.serverName ?? fallback?.serverName)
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
