package import ArgumentParser
import ServiceKit

/// Who may ask.
package struct UserOptions: ParsableArguments {
  @Flag(
    inversion: .prefixedNo,
    help: "Take the user from X-Auth-Request-User, which a mesh in front has to set (default: no).")
  package var trustUserHeader: Bool?

  @Flag(
    inversion: .prefixedNo,
    help: "Let everybody ask who can connect, also from other machines (default: no).")
  package var allowAnonymous: Bool?

  @Flag(
    inversion: .prefixedNo,
    help: "Let the provider give short-lived keys to clients, who use them uncounted (default: no)."
  )
  package var allowUncounted: Bool?

  @Option(
    help: "A JSON file: hashes of keys, whose they are, what they may be used for.",
    completion: .file())
  package var apiKeysFile: String?

  @Option(help: "Tokens of one user in one interval (default: 100000).")
  package var rateLimitPerInterval: String?

  @Option(help: "The interval's seconds, which slides (default: 3600).")
  package var rateLimitIntervalSeconds: String?

  package init() {}

  func resolve(_ reader: inout OptionReader, _ configuration: inout GatewayConfiguration) {
    configuration.trustsUserHeader = reader.bool(
      "trust-user-header", flag: trustUserHeader, default: false)
    let allowsAnonymous = reader.bool("allow-anonymous", flag: allowAnonymous, default: false)
    configuration.allowsUncounted = reader.bool(
      "allow-uncounted", flag: allowUncounted, default: false)
    configuration.keysFile = reader.string("api-keys-file", flag: apiKeysFile)
    configuration.tokensPerInterval = reader.integer(
      "rate-limit-per-interval", flag: rateLimitPerInterval,
      default: configuration.tokensPerInterval, in: 0...1_000_000_000_000)
    configuration.interval = .seconds(
      reader.integer(
        "rate-limit-interval-seconds", flag: rateLimitIntervalSeconds, default: 3600,
        in: 1...31_622_400))
    let isGuarded = configuration.trustsUserHeader || configuration.keysFile != nil
    if !isGuarded, !allowsAnonymous, !configuration.address.isLoopback {
      reader.reject(
        "host", value: "\(configuration.address)",
        allowed: "a loopback address, unless with --trust-user-header, --api-keys-file or "
          + "--allow-anonymous")
    }
    // On this machine everybody may ask unless there is a way to tell who they are.
    configuration.allowsAnonymous = allowsAnonymous || !isGuarded
    configuration.rejectsBrowserOrigins = !isGuarded && !allowsAnonymous
  }
}
