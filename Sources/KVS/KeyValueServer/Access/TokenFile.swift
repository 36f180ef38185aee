package import Logging
import Metrics
package import ServiceKit
import ServiceLifecycle

/// The `--tokens-file`, which maps access tokens to grants (permissions on key prefixes). It is
/// reloaded when it changes, and when a client presents an unknown token.
package final class TokenFile: Service, CustomStringConvertible {
  private let file: ReloadingFile<TokenTable>

  /// Loads the file, and throws if it is unreadable or invalid.
  package init(
    path: String, interval: Duration = .milliseconds(500), logger: Logger
  ) throws(FatalError) {
    let failures = Counter(label: "kvs_tokens_file_errors_total")
    file = try ReloadingFile(
      "tokens file", path: path, limit: TokenTable.maximumBytes, interval: interval,
      logger: logger, onFailure: { failures.increment() }, parse: { try TokenTable(parsing: $0) })
  }

  package var description: String { file.description }

  package func run() async throws { try await file.run() }

  /// Returns a token's grants. They are empty if the token is still unknown after a reload.
  func grants(of token: String) -> [TokenTable.Grant] {
    let grants = file.value.grants(of: token)
    guard grants.isEmpty else { return grants }
    // Even if this call finds no change, another thread may have reloaded the file meanwhile.
    file.refresh()
    return file.value.grants(of: token)
  }
}
