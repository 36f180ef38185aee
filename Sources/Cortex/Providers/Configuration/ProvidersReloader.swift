package import Logging
import Metrics
import ServiceLifecycle

/// Applies changes of the upstreams file, and of the key and CA files that it names, to the pool.
/// An invalid version is logged once and changes nothing.
package struct ProvidersReloader: Service {
  private static let interval = Duration.milliseconds(500)

  private let file: ProvidersFile
  private let providers: ProviderSet
  private let failures = Counter(label: "cortex_upstreams_reload_failures_total")
  private let logger: Logger

  package init(file: ProvidersFile, providers: ProviderSet, logger: Logger) {
    self.file = file
    self.providers = providers
    self.logger = logger
  }

  package func run() async throws {
    await cancelWhenGracefulShutdown {
      var file = file
      while (try? await Task.sleep(for: Self.interval)) != nil {
        if file.hasChanged { reload(&file) }
        await providers.closeRemoved()
      }
    }
  }

  private func reload(_ file: inout ProvidersFile) {
    var metadata: Logger.Metadata = ["file": "upstreams file", "path": "\(file.path)"]
    do {
      let configurations = try file.load()
      try providers.replace(with: configurations)
      metadata["providers"] = "\(configurations.map(\.name).joined(separator: ", "))"
      logger.notice("File reloaded", metadata: metadata)
    } catch {
      failures.increment()
      metadata["reason"] = "\(error)"
      logger.error("File is invalid, keeping its previous contents", metadata: metadata)
    }
  }
}
