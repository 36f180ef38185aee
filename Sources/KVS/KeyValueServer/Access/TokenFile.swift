package import Logging
import Metrics
package import ServiceKit
import ServiceLifecycle

/// The tokens of a file, read again when the file changes, and when somebody shows a token that is
/// not known.
package final class TokenFile: Service, CustomStringConvertible {
  private let file: ReloadingFile<TokenTable>

  /// - Throws: if the file cannot be used.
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

  /// What a token allows; empty: it is unknown, also to the file as it is now.
  func grants(of token: String) -> [TokenTable.Grant] {
    let grants = file.value.grants(of: token)
    guard grants.isEmpty else { return grants }
    // Even if this call finds no change, another thread may have reloaded the file meanwhile.
    file.refresh()
    return file.value.grants(of: token)
  }
}
