package import Logging
import Metrics
import ServiceKit
import ServiceLifecycle

/// Applies changes of the upstreams file, and of the key and CA files that it names, to the pool.
/// An invalid version is logged once and changes nothing.
package struct ProvidersReloader: Service {
  private let file: ReloadingFile<Void>
  private let providers: ProviderSet

  package init(file: ProvidersFile, providers: ProviderSet, logger: Logger) {
    let failures = Counter(label: "cortex_upstreams_reload_failures_total")
    self.providers = providers
    self.file = ReloadingFile<Void>(
      "upstreams file", path: file.path, value: (), files: file.files, logger: logger,
      onFailure: { failures.increment() },
      load: { (files: inout WatchedFiles) throws in
        var latest = file
        defer { files = latest.files }
        let configurations = try latest.load()
        try providers.replace(with: configurations)
        let names = configurations.map(\.name).joined(separator: ", ")
        logger.notice("Providers replaced", metadata: ["providers": "\(names)"])
      })
  }

  package func run() async throws {
    await cancelWhenGracefulShutdown {
      while (try? await Task.sleep(for: .milliseconds(500))) != nil {
        file.refresh()
        await providers.closeRemoved()
      }
    }
  }
}
