import ArgumentParser
import Coordination
import PodContract
import ServiceKit
import StoreAPI
import StoreAccess

/// All arguments of the sidecar that holds a Pod's semaphore permit.
package struct PermitSidecarOptions: ParsableArguments, Sendable {
  @Option(
    "length", .integer(in: PermitTerms.lengthRange),
    help: "The number of permits of the semaphore.")
  private var length = PermitTerms().length

  @Option(
    "lock-seconds", .seconds(in: PermitTerms.expirationRange),
    help:
      "The TTL of the lock that protects the permit queue in Redis, in seconds. At most 5 apply.")
  private var lockTTL = Duration.seconds(PermitTerms().lockSeconds)

  @OptionGroup var sidecar: SidecarOptions
  @OptionGroup var permit: PermitOptions

  package init() {}

  /// The size of the semaphore, and how often the sidecar renews.
  var settings: PermitSettings {
    PermitSettings(length: length, lockTTL: lockTTL, heartbeatInterval: permit.heartbeatInterval)
  }

  /// Holds the Pod's permit until SIGTERM and the exit of its applications, and then releases it.
  ///
  /// - Throws: `UsageError` if the options do not say how to reach the store, or `FatalError` if
  ///   the probe address cannot be bound.
  package func run() async throws {
    let identity = HookIdentity.atLeastSemaphore(variant: nil)
    let process = SidecarProcess(sidecar, identity: identity)
    let queue = permit.queue
    let store: any PermitHolderStore
    let notices: (any NoticeReader)?
    if queue.locks.usesLeases {
      let client = try sidecar.remote.makeClient(on: process.eventLoopGroup, time: process.time)
      store = RemoteSemaphoreStore(
        client: client, apiServer: sidecar.remote.makeAPIServerClient(on: process.eventLoopGroup),
        staleAfter: queue.staleAfter)
      notices = client
    } else {
      let permits = try process.stores.makePermitStore(queue)
      store = permits
      notices = permits.noticeBoard
    }
    let semaphore = try process.stores.makeSemaphore(over: store, queue, name: identity.hookName)
    try await process.run(store: semaphore, notices: notices) { effects in
      PodSidecar(
        configuration: process.configuration, settings: settings, semaphore: semaphore,
        time: process.time, effects: effects, logger: process.logger)
    }
  }
}
