import Core
import ArgumentParser
import ServiceKit

/// The options for authentication and CORS.
struct AccessOptions: ParsableArguments {
  @Option(
    "tokens-file", .file,
    help: """
      A JSON file with tokens, their key prefixes and their rights. It is reloaded when it \
      changes.
      """)
  var tokensFile: String?

  @Option(
    "trust-header", .headerName,
    help: """
      Give full access to requests that have this header. A reverse proxy must set it on \
      authenticated requests and remove it from all others.
      """)
  var trustedHeader: String?

  @Flag(
    "allow-anonymous",
    help: """
      Allow full access without authentication, even from other machines. With --tokens-file or \
      --trust-header, it only turns off the check of the Host header.
      """)
  var allowsAnonymous = false

  @Flag("allow-anonymous-reads", help: "Allow reading values without a token.")
  private var allowsAnonymousReads = false

  @Option(
    "anonymous-read-prefix", .string,
    help: "Limit anonymous reads to keys with this prefix (default: all keys).")
  private var readPrefix: String?

  @Option(
    "cors-origins",
    .list(of: "origins such as https://example.com, or *") {
      $0 == "*" || $0.contains("://") ? $0 : nil
    }, help: "Comma-separated origins whose pages may use the server, or *.")
  var origins: [String] = []

  var requiresAuthentication: Bool { tokensFile != nil || trustedHeader != nil }

  /// The prefix of the keys that anyone may read; `nil` if there are none.
  var anonymousReadPrefix: String? { allowsAnonymousReads ? readPrefix ?? "" : nil }

  var cors: CORSPolicy {
    CORSPolicy(origins: Set(origins.filter { $0 != "*" }), allowsAll: origins.contains("*"))
  }

  func validate() {
    if allowsAnonymousReads, !requiresAuthentication {
      OptionContext.reject(
        "allow-anonymous-reads", value: "true",
        allowed: "only together with --tokens-file or --trust-header, which authenticate writes")
    }
    if allowsAnonymousReads, readPrefix == nil {
      OptionContext.rejectEmpty(
        "ANONYMOUS_READ_PREFIX", of: "anonymous-read-prefix", "let anyone read all keys")
    }
    if let readPrefix, !allowsAnonymousReads {
      OptionContext.reject(
        "anonymous-read-prefix", value: readPrefix,
        allowed: "only together with --allow-anonymous-reads")
    }
  }
}

extension OptionFormat<String> {
  fileprivate static var headerName: Self {
    .string(allowed: "the name of a header") { text in
      !text.isEmpty && text.utf8.allSatisfy { $0.isAlphanumeric(or: "-_") }
    }
  }
}
