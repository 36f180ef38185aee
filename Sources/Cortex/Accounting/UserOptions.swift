package import ArgumentParser
import ServiceKit

/// The options for authentication, prices and budgets.
package struct UserOptions: ParsableArguments, Sendable {
  @Flag(
    "trust-user-header",
    help: """
      Take the user from X-Auth-Request-User. A service mesh must set this header, and remove it \
      from requests that it has not authenticated.
      """)
  package var trustsUserHeader = false

  @Flag("allow-anonymous", help: "Allow unauthenticated requests, even from other machines.")
  package var allowsAnonymous = false

  @Flag(
    "allow-uncounted",
    help: """
      Allow requests that bypass budgets because their usage cannot be counted: batches, \
      background responses, fine-tuning, evals, videos, thread runs and ephemeral keys.
      """)
  package var allowsUncounted = false

  @Flag(
    "share-stored-objects",
    help: """
      Allow files, batches, conversations and stored responses although there are several users. \
      Each of them can then read and delete those of all others.
      """)
  var sharesStoredObjects = false

  @Option(
    "api-keys-file", .file,
    help: """
      The file of API keys that `cortex-api keys` edits. Changes apply without a restart.
      """)
  package var keysFile: String?

  @Option(
    "agent-tools", .list(of: ToolGrant.allowed, parse: ToolGrant.init),
    help: """
      What agents may use for callers without an API key, such as web,search. Keys and the users in \
      the keys file have their own grants.
      """)
  package var defaultTools: [ToolGrant] = []

  // Coding clients send their whole context with each request, so the default allows 200,000
  // tokens every three seconds.
  @Option(
    "rate-limit-per-interval", .integer(in: 0...1_000_000_000_000),
    help: "The number of input and output tokens that each user may use per interval.")
  var tokensPerInterval = 250_000_000

  @Option(
    "rate-limit-interval-seconds", .seconds(in: 1...31_622_400),
    help: "The length of the sliding interval, in seconds.")
  var interval = Duration.seconds(3600)

  @Option(
    "model-catalog", .string,
    help: """
      The file or URL of LiteLLM's table of models, with their prices and limits. A file is \
      reloaded when it changes, and a URL every hour.
      """)
  package var catalog: String?

  @Option(
    "prices", .file,
    help: """
      A JSON file of prices per million tokens, which override those of the catalog. Changes apply \
      without a restart.
      """)
  package var pricesFile: String?

  @Option(
    "budget", OptionFormat<Money>(allowed: Money.allowed) { Money(parsing: $0) },
    help: "The amount that each user may spend per period. Requires prices (default: no limit).")
  var budget: Money?

  @Option("budget-period", .choice, help: "The period of --budget: day or month, in UTC.")
  var budgetPeriod = Period.Length.month

  package init() {}

  /// Whether only the loopback address protects the server. Any local process may then use it, but
  /// web pages may not.
  package var reliesOnLoopback: Bool { !trustsUserHeader && keysFile == nil && !allowsAnonymous }

  /// Whether requests may use what providers store. Without authentication there is only one user.
  package var allowsStoredObjects: Bool {
    sharesStoredObjects || (!trustsUserHeader && keysFile == nil)
  }

  package var hasPrices: Bool { catalog != nil || pricesFile != nil }

  package func validate() {
    if budget != nil, !hasPrices {
      OptionContext.reject(
        "model-catalog", value: nil,
        allowed: "a file or URL, because --budget requires it or --prices")
    }
  }
}
