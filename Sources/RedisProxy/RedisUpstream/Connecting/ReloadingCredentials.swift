package import Logging
package import Redis
import ServiceKit

/// Credentials that follow their files, as when Kubernetes updates a mounted Secret.
///
/// While a file is missing, empty or not UTF-8, its last valid content stays in use.
package struct ReloadingCredentials {
  private let initial: RedisCredentials?
  private let username: ReloadingFile<String>?
  private let password: ReloadingFile<String>?

  init(_ options: some LoginOptions, logger: Logger) {
    initial = options.credentials
    username = Self.watch("user name file", path: options.usernameFromFile?.file, logger: logger)
    password = Self.watch("password file", path: options.password?.file, logger: logger)
  }

  package init(sentinels: SentinelOptions, logger: Logger) { self.init(sentinels, logger: logger) }

  /// Returns the credentials, after reading any file that has changed.
  ///
  /// - Parameter address: The server. What its URL says takes precedence.
  package func current(at address: RedisAddress?) -> RedisCredentials? {
    let configured = fromOptions()
    return (try? address?.login(fallback: configured)) ?? configured
  }

  private func fromOptions() -> RedisCredentials? {
    guard let initial else { return nil }
    username?.refresh()
    password?.refresh()
    return RedisCredentials(
      username: username?.value ?? initial.username, password: password?.value ?? initial.password)
  }

  private static func watch(
    _ name: String, path: String?, logger: Logger
  ) -> ReloadingFile<String>? {
    guard let path else { return nil }
    // The options were read from this file a moment ago, and reported any error.
    return try? ReloadingFile<String>(
      name, path: path, limit: 64 << 10, logger: logger,
      parse: { try Secret(fileContents: $0).reveal })
  }
}
