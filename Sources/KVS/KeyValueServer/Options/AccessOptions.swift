package import ArgumentParser
import NIOHTTP1
import ServiceKit

/// The command-line options for authentication and CORS.
package struct AccessOptions: ParsableArguments {
  @Option(
    help: """
      A JSON file with tokens, their key prefixes and their rights. It is reloaded when it \
      changes.
      """,
    completion: .file())
  package var tokensFile: String?

  @Option(
    help: """
      Give full access to requests that have this header. A reverse proxy must set it on \
      authenticated requests and remove it from all others.
      """)
  package var trustHeader: String?

  @Flag(
    inversion: .prefixedNo,
    help: "Allow full access without authentication, even from other machines (default: no).")
  package var allowAnonymous: Bool?

  @Flag(inversion: .prefixedNo, help: "Allow reading values without a token (default: no).")
  package var allowAnonymousReads: Bool?

  @Option(help: "Limit anonymous reads to keys with this prefix (default: all keys).")
  package var anonymousReadPrefix: String?

  @Option(help: "Comma-separated origins that CORS allows, or * (default: none).")
  package var corsOrigins: String?

  package init() {}

  /// Validates the options and stores them in `configuration`. Errors are recorded in `reader`.
  func resolve(_ reader: inout OptionReader, _ configuration: inout KeyValueConfiguration) {
    configuration.tokensFile = reader.string("tokens-file", flag: tokensFile)
    configuration.trustedHeader = reader.value(
      "trust-header", flag: trustHeader, allowed: "the name of a header"
    ) { text in
      let isName = text.utf8.allSatisfy {
        $0 == UInt8(ascii: "-") || $0 == UInt8(ascii: "_") || (0x30...0x39).contains($0)
          || (0x61...0x7a).contains($0 | 0x20)
      }
      return isName && !text.isEmpty ? text : nil
    }
    let isOpen = reader.bool("allow-anonymous", flag: allowAnonymous, default: false)
    let origins = reader.list(
      "cors-origins", flag: corsOrigins, default: [],
      of: "origins such as https://example.com, or *"
    ) { $0 == "*" || $0.contains("://") ? $0 : nil }
    configuration.cors = CORSPolicy(
      origins: Set(origins.filter { $0 != "*" }), allowsAll: origins.contains("*"))
    let requiresAuthentication =
      configuration.tokensFile != nil || configuration.trustedHeader != nil
    let prefix = reader.string("anonymous-read-prefix", flag: anonymousReadPrefix)
    if reader.bool("allow-anonymous-reads", flag: allowAnonymousReads, default: false) {
      configuration.anonymousReadPrefix = prefix ?? ""
      if !requiresAuthentication {
        reader.reject(
          "allow-anonymous-reads", value: "true",
          allowed: "only together with --tokens-file or --trust-header, which authenticate writes")
      }
    } else if let prefix {
      reader.reject(
        "anonymous-read-prefix", value: prefix,
        allowed: "only together with --allow-anonymous-reads")
    }
    if !requiresAuthentication, !isOpen, !configuration.address.isLoopback {
      reader.reject(
        "address", value: "\(configuration.address)",
        allowed: "a loopback address, because authentication is off: set --tokens-file or "
          + "--trust-header, or --allow-anonymous to give every client full access")
    }
  }
}
