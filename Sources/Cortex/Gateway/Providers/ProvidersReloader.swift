import Logging
import ServiceLifecycle

/// Applies changes of the upstreams file, and of the key and CA files that it names, to the pool.
/// An invalid version is logged once and changes nothing.
struct ProvidersReloader: Service {
  private static let interval = Duration.milliseconds(500)

  let file: ProvidersFile
  let providers: ProviderSet
  let metrics: GatewayMetrics
  let logger: Logger

  func run() async throws {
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
      metrics.register(providers: configurations.map(\.name))
      metadata["providers"] = "\(configurations.map(\.name).joined(separator: ", "))"
      logger.notice("File reloaded", metadata: metadata)
    } catch {
      metrics.countReloadFailure()
      metadata["reason"] = "\(error)"
      logger.error("File is invalid, keeping its previous contents", metadata: metadata)
    }
  }
}
