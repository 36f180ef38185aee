package import ArgumentParser
import PodContract
import ServiceKit
package import StoreAccess

/// All arguments of the sidecar that holds a Pod's lock.
package struct LockSidecarOptions: ParsableArguments, Sendable {
  @Option(
    "expiration-seconds", .integer(in: LockTerms.expirationRange),
    help: "Seconds from the last renewal until the lock expires.")
  private var expirationSeconds = LockTerms().expirationSeconds

  @Option(
    "fence-margin-seconds", .integer(in: 0...LockTerms.expirationRange.upperBound),
    help: """
      Treat the lock as lost this many seconds before it expires, at most a third of the \
      expiration.
      """)
  private var fenceMarginSeconds = 3

  @OptionGroup package var sidecar: SidecarOptions
  @OptionGroup package var lock: LockOptions

  package init() {}

  /// When the lock is renewed, and when it counts as lost.
  package var timing: LockTiming {
    LockTiming(
      expiration: .seconds(expirationSeconds),
      fenceMargin: .seconds(min(fenceMarginSeconds, expirationSeconds / 3)),
      releaseDelay: lock.releaseDelay, outlastsOutages: lock.store.usesLeases)
  }
}
