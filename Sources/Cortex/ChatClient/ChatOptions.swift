package import ArgumentParser
import HTTPClient
package import ServiceKit

/// What is asked of a server, and which.
package struct ChatOptions: ParsableArguments {
  @Argument(help: "The question; - to read it from standard input.")
  package var question: String

  @Flag(help: "Let the server's agent answer, which can open what it is asked about.")
  package var cortex = false

  @Option(help: "Where the server is (default: http://127.0.0.1:8080).")
  package var url: String?

  @Option(help: "The model (default: the server's own).")
  package var model: String?

  @Option(help: "Instructions that stand before the question.")
  package var system: String?

  @Option(
    help: "A file with the key; CORTEX_API_KEY or OPENAI_API_KEY can hold the key itself.",
    completion: .file())
  package var apiKeyFile: String?

  @Option(help: "A PEM file: who may sign the server's certificate.", completion: .file())
  package var sslCertFile: String?

  package init() {}

  /// Notes every fault in `reader`; the result counts only if there was none. Only what is named
  /// after this program is read from the environment: `URL` or `MODEL` may be meant for others.
  package func resolve(_ reader: inout OptionReader) -> ChatConfiguration {
    // A flag is told about by its own name.
    let address =
      reader.value(
        url == nil ? "cortex-url" : "url", flag: url,
        allowed: "http://host:port or https://…, without user, query and fragment"
      ) { HTTPOrigin.parse($0) == nil ? nil : $0 } ?? "http://127.0.0.1:8080"
    var configuration = ChatConfiguration(url: address)
    configuration.question = question
    configuration.usesAgent = cortex
    configuration.model = reader.string("cortex-model", flag: model)
    configuration.system = system
    configuration.key = key(&reader)
    configuration.authorityFile = reader.string("ssl-cert-file", flag: sslCertFile)
    return configuration
  }

  private func key(_ reader: inout OptionReader) -> Secret? {
    if let apiKeyFile { return reader.secret("api-key", file: apiKeyFile) }
    return reader.secret("cortex-api-key", file: nil) ?? reader.secret("openai-api-key", file: nil)
  }
}

/// What ``ChatOptions`` come to.
package struct ChatConfiguration: Sendable {
  /// With or without the API's `/v1`.
  package var url: String
  /// `-`: on standard input.
  package var question = ""
  package var usesAgent = false
  package var model: String?
  package var system: String?
  package var key: Secret?
  package var authorityFile: String?
  package var timeouts = ChatTimeouts()

  package init(url: String) { self.url = url }
}

/// How long a chat waits for what.
package struct ChatTimeouts: Sendable {
  /// For the head of an answer: models think.
  package var response = Duration.seconds(600)
  /// Between two parts of an answer; servers send comments every 15 seconds.
  package var idle = Duration.seconds(60)
  /// Before the first try to take up an answer that broke off; twice as long before each other one.
  package var initialBackoff = Duration.milliseconds(300)
  package var maximumBackoff = Duration.seconds(5)
  /// The most tries in a row that bring nothing.
  package var retries = 5

  package init() {}
}
