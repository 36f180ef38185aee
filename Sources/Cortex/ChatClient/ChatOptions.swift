package import ArgumentParser
import HTTPClient
package import ServiceKit

/// The command-line options of `cortex-api chat`.
package struct ChatOptions: ParsableArguments {
  @Argument(help: "The question, or - to read it from standard input.")
  package var question: String

  @Flag(help: "Use the server's agent, which can open URLs and call tools.")
  package var cortex = false

  @Option(help: "The server's URL (default: http://127.0.0.1:8080).")
  package var url: String?

  @Option(help: "The model (default: the server's default model).")
  package var model: String?

  @Option(help: "A system prompt.")
  package var system: String?

  @Option(
    help: "A file with the API key. Alternatively, set CORTEX_API_KEY or OPENAI_API_KEY.",
    completion: .file())
  package var apiKeyFile: String?

  @Option(help: "A PEM file of CA certificates to trust for the server.", completion: .file())
  package var sslCertFile: String?

  package init() {}

  /// Generic variables such as `URL` and `MODEL` are not read, because they may be meant for other
  /// programs.
  package func resolve(environment: [String: String]) throws(UsageError) -> ChatConfiguration {
    let variables = environment.filter { !$0.value.isEmpty }
    let address = url ?? variables["CORTEX_URL"] ?? "http://127.0.0.1:8080"
    guard HTTPOrigin.parse(address) != nil else {
      let allowed = "http://host:port or https://…, without user, query and fragment"
      throw url == nil
        ? UsageError(variable: "CORTEX_URL", value: address, allowed: allowed)
        : UsageError("url", value: address, allowed: allowed)
    }
    var configuration = ChatConfiguration(url: address)
    configuration.question = question
    configuration.usesAgent = cortex
    configuration.model = model ?? variables["CORTEX_MODEL"]
    configuration.system = system
    configuration.key = try key(variables)
    configuration.authorityFile = sslCertFile ?? variables["SSL_CERT_FILE"]
    return configuration
  }

  private func key(_ variables: [String: String]) throws(UsageError) -> Secret? {
    guard let apiKeyFile else {
      return (variables["CORTEX_API_KEY"] ?? variables["OPENAI_API_KEY"]).map { Secret($0) }
    }
    do {
      return try Secret(contentsOf: apiKeyFile)
    } catch {
      throw UsageError(
        "api-key-file", value: apiKeyFile, allowed: "a file that can be read (\(error))")
    }
  }
}

/// The validated ``ChatOptions``.
package struct ChatConfiguration: Sendable {
  /// The server's base URL, with or without `/v1`.
  package var url: String
  /// `-` reads the question from standard input.
  package var question = ""
  package var usesAgent = false
  package var model: String?
  package var system: String?
  package var key: Secret?
  package var authorityFile: String?
  package var timeouts = ChatTimeouts()

  package init(url: String) { self.url = url }
}

/// The timeouts and retry policy of a chat.
package struct ChatTimeouts: Sendable {
  /// The timeout for the response headers. It is long because models may reason first.
  package var response = Duration.seconds(600)
  /// The longest gap between parts of a response. The server sends a keep-alive every 15 seconds.
  package var idle = Duration.seconds(60)
  /// The delay before the first attempt to resume. It doubles with each further attempt.
  package var initialBackoff = Duration.milliseconds(300)
  package var maximumBackoff = Duration.seconds(5)
  /// The limit of consecutive retries that deliver no event.
  package var retries = 5

  package init() {}
}
