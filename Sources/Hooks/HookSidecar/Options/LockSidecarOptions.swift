import ArgumentParser
import Coordination
import GrantFile
import PodContract
import ServiceKit
import StoreAPI
import StoreAccess

/// All arguments of the sidecar that holds a Pod's lock.
package struct LockSidecarOptions: ParsableArguments, Sendable {
  @Option(
    "expiration-seconds", .integer(in: LockTerms.expirationRange),
    help: "Seconds from the last renewal until the lock expires.")
  private var expirationSeconds = LockTerms().expirationSeconds

  @Option(
    "outage-tolerance-seconds", .integer(in: LockTerms.toleranceRange),
    help: "With Leases, for how long a witness can stand in for the API server. 0 binds none.")
  private var toleranceSeconds = LockTerms().toleranceSeconds

  @Option(
    "fence-margin-seconds", .integer(in: 0...LockTerms.expirationRange.upperBound),
    help: """
      Treat the lock as lost this many seconds before it expires, at most a third of the \
      expiration.
      """)
  private var fenceMarginSeconds = 3

  @OptionGroup var sidecar: SidecarOptions
  @OptionGroup(title: "Store") var store: StoreOptions

  package init() {}

  /// When the lock is renewed, and when it counts as lost.
  var timing: LockTiming {
    LockTiming(
      expiration: .seconds(expirationSeconds),
      fenceMargin: .seconds(min(fenceMarginSeconds, expirationSeconds / 3)),
      compensatesForDrift: store.usesLeases)
  }

  /// Holds the Pod's lock until SIGTERM and the exit of its applications, and then releases it.
  ///
  /// - Throws: `UsageError` if the options do not say how to reach the store, or `FatalError` if
  ///   the probe address cannot be bound.
  package func run() async throws {
    let process = SidecarProcess(sidecar, identity: .exactlyOne(variant: nil))
    let locks: any LockHolderStore
    let notices: any NoticeReader
    if store.usesLeases {
      let client = try sidecar.remote.makeClient(on: process.eventLoopGroup, time: process.time)
      let witness =
        toleranceSeconds == 0
        ? nil
        : WitnessClient(
          client: client, toleranceSeconds: toleranceSeconds, bootID: Boot.currentID,
          uptime: { LocalGrant.now },
          logger: process.logger)
      locks = RemoteLockStore(
        client: client, apiServer: sidecar.remote.makeAPIServerClient(on: process.eventLoopGroup),
        witness: witness)
      notices = client
    } else {
      let direct = try process.stores.makeLockStore(store)
      locks = direct
      notices = LockNoticeBoard(direct)
    }
    try await process.run(store: locks, notices: notices) { effects in
      PodSidecar(
        configuration: process.configuration, timing: timing, store: locks, time: process.time,
        effects: effects, logger: process.logger)
    }
  }
}
