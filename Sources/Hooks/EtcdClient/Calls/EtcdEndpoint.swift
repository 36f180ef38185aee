import Core
import GRPCCore
import Logging
import Synchronization

/// One member (server) of an etcd cluster: the connection to it, and its health.
final class EtcdEndpoint: Sendable {
  let address: EtcdAddress
  let name: String
  let connection: any EtcdConnection
  private let configuration: EtcdConfiguration
  private let time: any TimeSource
  private let logger: Logger
  private let lastFailure = Mutex<Duration?>(nil)
  /// Starts the health probe.
  private let hasFailed = WakeupSignal()

  init(
    _ address: EtcdAddress, _ configuration: EtcdConfiguration, connection: any EtcdConnection,
    time: any TimeSource, logger: Logger
  ) {
    self.address = address
    self.configuration = configuration
    self.connection = connection
    self.time = time
    name = address.description
    var logger = logger
    logger[metadataKey: "etcd.member"] = "\(address)"
    self.logger = logger
  }

  /// When the member last failed, or nil while it is healthy.
  var failedAt: Duration? { lastFailure.withLock { $0 } }

  func recordSuccess() {
    if lastFailure.withLock({ $0.take() }) != nil { logger.info("etcd member recovered") }
  }

  func recordFailure(_ reason: String) {
    let isNew = lastFailure.withLock { exchange(&$0, with: time.now) } == nil
    if isNew { logger.warning("etcd member failed", metadata: ["reason": "\(reason)"]) }
    hasFailed.signal()
  }

  /// Maintains the connection and probes a failing member, until the task is cancelled.
  func run() async {
    await withDiscardingTaskGroup { group in
      group.addTask { await self.connection.run() }
      while (try? await hasFailed.wait()) != nil {
        repeat {
          connection.refresh()
          guard (try? await time.sleep(for: configuration.probeInterval)) != nil else { return }
          await probe()
        } while failedAt != nil
      }
    }
  }

  /// Marks the member healthy if it responds and has a leader.
  private func probe() async {
    switch await status(timeout: configuration.attemptTimeout) {
    case .success(let status): if status.leader != 0 { recordSuccess() }
    case .failure(let failure):
      // A member that rejects the request is still responding.
      if case .permanent = failure.kind { recordSuccess() }
    }
  }

  /// Requests the member's status. The call needs no authentication.
  func status(timeout: Duration) async -> Result<Etcdserverpb_StatusResponse, AttemptFailure> {
    let result = try? await time.withDeadline(time.now + timeout) {
      () -> Result<Etcdserverpb_StatusResponse, AttemptFailure> in
      await self.connection.unaryCall(
        Etcdserverpb_Maintenance.Method.Status.descriptor, Etcdserverpb_StatusRequest(), token: nil)
    }
    return result ?? .failure(.timedOut(wasSent: false))
  }
}
