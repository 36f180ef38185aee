import Coordination
import Core
import Logging
import ServiceLifecycle

/// Periodically checks the store for outages and unsafe settings, and logs each new finding once.
struct StoreMonitor: Service {
  private static let timeout = Duration.seconds(5)
  /// The pause between checks while every server works.
  private static let interval = Duration.seconds(60)
  /// The pause between checks while a server is unreachable or unusable.
  private static let retryInterval = Duration.seconds(2)

  let stores: [any CoordinationStore]
  let time: any TimeSource
  let logger: Logger

  func run() async throws {
    await cancelWhenGracefulShutdown { await monitor() }
  }

  private func monitor() async {
    var previous: Set<StoreFinding>?
    while !Task.isCancelled {
      var current: Set<StoreFinding> = []
      for store in stores {
        let findings = await store.findings(deadline: time.now + Self.timeout)
        if Task.isCancelled { return }
        for finding in findings {
          let isFirst = current.insert(finding).inserted
          if isFirst, previous?.contains(finding) != true { log(finding) }
        }
      }
      if current != previous {
        logger.info("store checked", metadata: ["findings": "\(current.count)"])
      }
      previous = current
      let isWorking = current.allSatisfy { $0.kind == .unsafe }
      // Fails only on cancellation, which ends the loop.
      try? await time.sleep(for: isWorking ? Self.interval : Self.retryInterval)
    }
  }

  private func log(_ finding: StoreFinding) {
    let metadata: Logger.Metadata = ["finding": "\(finding.message)"]
    switch finding.kind {
    case .unsafe: logger.warning("store is not set up safely", metadata: metadata)
    case .unusable: logger.error("store cannot be used", metadata: metadata)
    case .unreachable: logger.warning("store could not be checked", metadata: metadata)
    }
  }
}
