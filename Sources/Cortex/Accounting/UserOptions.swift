package import ArgumentParser
import LLMProtocols
import ServiceKit

/// The options for authentication, prices and budgets.
package struct UserOptions: ParsableArguments, Sendable {
  private static var text: OptionFormat<String> {
    OptionFormat(allowed: ConfiguredName.allowed) { ConfiguredName.checked($0) }
  }

  @Option(
    "jwt-issuer", UserOptions.text,
    help: """
      Accept the JSON Web Tokens of this issuer from the users, patterns and teams in --api-keys-file. It \
      must equal their claim iss, such as https://login.example.com/realms/staff. Name further issuers \
      in --jwt-issuers.
      """)
  var issuer: String?

  @Option(
    "jwt-audience", .list(of: "audiences", parse: ConfiguredName.checked),
    help: "What a token's claim aud must be or contain. Separate alternatives with commas.")
  var audiences: [String]?

  @Option(
    "jwt-keys", .string,
    help: """
      The URL or file of the issuer's JSON Web Key Set. A file is reloaded when it changes, and a URL \
      every hour (default: the URL in the issuer's discovery document).
      """)
  var issuerKeys: String?

  @Option(
    "jwt-user-claim", UserOptions.text,
    help: """
      The claim that names the user as keys and front ends do, such as email. Dots lead into nested \
      objects. Required with --jwt-issuer.
      """)
  var userClaim: String?

  @Option(
    "jwt-team-claim", UserOptions.text,
    help: """
      The claim that names the user's team, such as groups. Of a list, the alphabetically first team \
      in --api-keys-file counts, and the default team comes last.
      """)
  var teamClaim: String?

  @Option(
    "jwt-issuers", .file,
    help: """
      A JSON file of further issuers, each with its own claims, a prefix for its users, and the teams \
      that it may name.
      """)
  var issuersFile: String?

  @Flag(
    "trust-user-header",
    help: """
      Take the user from X-Auth-Request-User. A proxy must set this header, and remove it \
      from requests that it has not authenticated.
      """)
  package var trustsUserHeader = false

  @Option(
    "team-header",
    OptionFormat<String>(allowed: "the name of a header that holds no credential") {
      APIKeysReader.header($0)
    },
    help: """
      The header with the team of a user whom the proxy identifies. The proxy must overwrite \
      it with a claim of the user's token, and remove it if there is none.
      """)
  package var teamHeader: String?

  @Flag("allow-anonymous", help: "Allow unauthenticated requests, even from other machines.")
  package var allowsAnonymous = false

  @Flag(
    "allow-uncounted",
    help: """
      Allow requests that bypass budgets because their usage cannot be counted: batches, \
      background responses, fine-tuning, evals, videos, thread runs and ephemeral keys.
      """)
  package var allowsUncounted = false

  @Option(
    "api-keys-file", .file,
    help: """
      The file of API keys, users and teams that `cortex-api keys` edits. Changes apply without a \
      restart.
      """)
  package var keysFile: String?

  @Option(
    "agent-tools", .list(of: ToolGrant.allowed, parse: ToolGrant.init),
    help: """
      What agents may use for a caller without an API key, if neither the user's record nor the team \
      names any tools, such as web,search.
      """)
  var defaultTools: [ToolGrant] = []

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
    help: """
      The amount per period of each user and each front end that has no other budget. Requires \
      prices (default: no limit).
      """)
  var budget: Money?

  @Option("budget-period", .choice, help: "The period of --budget: day or month, in UTC.")
  var budgetPeriod = Period.Length.month

  @Flag(
    "metrics-user-names",
    help: "Name users and their keys in the labels of metrics, which need no authentication.")
  var namesUsersInMetrics = false

  package init() {}

  /// Whether only the loopback address protects the server. Any local process may then use it, but
  /// web pages may not.
  package var reliesOnLoopback: Bool { !hasSeveralUsers && !allowsAnonymous }

  /// Without authentication there is only one user.
  package var hasSeveralUsers: Bool { trustsUserHeader || checksCredentials }

  /// Whether the gateway itself checks API keys, and perhaps tokens.
  package var checksCredentials: Bool { keysFile != nil }

  package var hasPrices: Bool { catalog != nil || pricesFile != nil }

  package func validate() {
    if issuer == nil, audiences != nil || issuerKeys != nil || userClaim != nil || teamClaim != nil
    {
      OptionContext.reject(
        "jwt-issuer", value: nil, allowed: "the issuer, because the other --jwt options require it")
    }
    if issuer != nil, audiences == nil {
      OptionContext.reject(
        "jwt-audience", value: nil,
        allowed:
          "the name that this gateway has at the issuer, so that tokens for other services are refused"
      )
    }
    if issuer != nil, userClaim == nil {
      OptionContext.reject(
        "jwt-user-claim", value: nil,
        allowed: "the claim with the name that keys and front ends use, such as email, or else sub")
    }
    if issuer != nil || issuersFile != nil, keysFile == nil {
      OptionContext.reject(
        "api-keys-file", value: nil,
        allowed: "a file that says whose tokens are admitted: create it with "
          + "`cortex-api keys user '*@example.com'`, or with '*' for everyone whom the issuer signs for"
      )
    }
    if teamHeader != nil, !trustsUserHeader || keysFile == nil {
      OptionContext.reject(
        "team-header", value: teamHeader,
        allowed: "none, unless you set --trust-user-header and an --api-keys-file with the teams")
    }
    if budget != nil, !hasPrices {
      OptionContext.reject(
        "model-catalog", value: nil,
        allowed: "a file or URL, because --budget requires it or --prices")
    }
  }
}
