import Coordination
import Core
import Logging
import NIOCore
import NIOPosix
import PodHook
import ServiceKit

/// The configuration of this hook's two stores: one for each semaphore's queue of
/// free permits, and one for the locks that protect those queues.
struct StorePair {
  let locks: StoreConfiguration
  let queue: QueueConfiguration

  init(locks: StoreConfiguration, queue: QueueOptions, _ reader: inout OptionReader) {
    self.locks = locks
    self.queue = queue.resolve(&reader, store: locks)
  }

  var sidecarAccess: SidecarStoreAccess { locks.sidecarAccess + queue.sidecarAccess }

  func warn(_ logger: Logger) {
    locks.warn(logger)
    queue.warn(logger)
  }

  /// - Parameter isReclaiming: Whether the store reclaims permits whose heartbeat is stale.
  func make(
    clientName: String, isReclaiming: Bool = true, eventLoopGroup: any EventLoopGroup,
    logger: Logger
  ) -> (locks: any LockStore, permits: any SemaphoreStore) {
    (
      locks.makeStore(clientName: clientName, eventLoopGroup: eventLoopGroup, logger: logger),
      queue.makeStore(
        clientName: clientName, isReclaiming: isReclaiming, eventLoopGroup: eventLoopGroup,
        logger: logger)
    )
  }
}

/// Creates and runs the stores for a one-shot command such as `status`.
struct InspectionRunner {
  private let stores: StorePair
  private let level: Logger.Level

  init(
    _ locks: StoreOptions, _ queue: QueueOptions, _ kubernetes: KubernetesOptions,
    _ logging: LoggingOptions, _ reader: inout OptionReader
  ) {
    let configuration = locks.resolve(
      &reader, command: kubernetes, identity: .atLeastSemaphore(variant: nil))
    stores = StorePair(locks: configuration, queue: queue, &reader)
    level = logging.resolve(&reader)
  }

  var usesLeases: Bool { stores.locks.usesLeases }

  /// Runs the stores for the duration of `body`. Call it only after the options have been
  /// validated.
  func run<Value: Sendable>(
    _ body: @escaping @Sendable (SemaphoreInspection) async throws -> Value
  ) async throws -> Value {
    // Logging is suppressed, because the command prints its own errors.
    let telemetry = Telemetry(bootstrap: max(level, .critical), component: "command")
    let (locks, permits) = stores.make(
      clientName: AtLeastSemaphorePodHook.name, isReclaiming: false,
      eventLoopGroup: MultiThreadedEventLoopGroup(numberOfThreads: 1), logger: telemetry.logger)
    let onDemand = OnDemandLockStore(locks)
    let inspection = SemaphoreInspection(
      store: permits,
      semaphore: Semaphore(
        store: permits, locks: onDemand, name: AtLeastSemaphorePodHook.name, time: SystemTime()))
    return try await withRunningStores([permits, onDemand]) { try await body(inspection) }
  }
}
