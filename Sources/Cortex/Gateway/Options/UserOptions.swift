package import ArgumentParser
import ServiceKit

/// Flags for authentication, prices and budgets.
package struct UserOptions: ParsableArguments {
  @Flag(
    inversion: .prefixedNo,
    help: """
      Take the user from X-Auth-Request-User. A service mesh must set this header, and remove it \
      from requests that it has not authenticated (default: no).
      """)
  package var trustUserHeader: Bool?

  @Flag(
    inversion: .prefixedNo,
    help: "Allow unauthenticated requests, even from other machines (default: no).")
  package var allowAnonymous: Bool?

  @Flag(
    inversion: .prefixedNo,
    help: """
      Allow requests that bypass budgets because their usage cannot be counted: batches, \
      background responses, fine-tuning, evals, videos, thread runs and ephemeral keys (default: \
      no).
      """
  )
  package var allowUncounted: Bool?

  @Option(
    help: """
      A JSON file of API key hashes with their owners and limits. Changes apply without a \
      restart.
      """,
    completion: .file())
  package var apiKeysFile: String?

  @Option(
    help: """
      The number of input and output tokens that each user may use per interval (default: \
      250000000).
      """)
  package var rateLimitPerInterval: String?

  @Option(help: "The length of the sliding interval, in seconds (default: 3600).")
  package var rateLimitIntervalSeconds: String?

  @Option(
    help: """
      A JSON file with each model's prices per million tokens. Changes apply without a restart.
      """, completion: .file())
  package var prices: String?

  @Option(
    help: """
      The amount that each user may spend per period. Requires --prices (default: no limit).
      """)
  package var budget: String?

  @Option(help: "The period of --budget: day or month, in UTC (default: month).")
  package var budgetPeriod: String?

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
    configuration.pricesFile = reader.string("prices", flag: prices)
    configuration.budget = reader.value(
      "budget", flag: budget, allowed: Money.allowed, parse: Money.init(parsing:))
    configuration.budgetPeriod = reader.choice(
      "budget-period", flag: budgetPeriod, default: configuration.budgetPeriod)
    if configuration.budget != nil, configuration.pricesFile == nil {
      reader.reject("prices", value: nil, allowed: "a prices file, which --budget requires")
    }
    let hasAuthentication = configuration.trustsUserHeader || configuration.keysFile != nil
    if !hasAuthentication, !allowsAnonymous, !configuration.address.isLoopback {
      reader.reject(
        "host", value: "\(configuration.address)",
        allowed: "a loopback address, unless you set --trust-user-header, --api-keys-file or "
          + "--allow-anonymous")
    }
    // Without authentication the server listens on loopback, and any local process may use it.
    configuration.allowsAnonymous = allowsAnonymous || !hasAuthentication
    configuration.rejectsBrowserOrigins = !hasAuthentication && !allowsAnonymous
  }
}
