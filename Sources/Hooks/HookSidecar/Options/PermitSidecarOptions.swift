package import ArgumentParser
import PodContract
import ServiceKit
package import StoreAccess

/// All arguments of the sidecar that holds a Pod's semaphore permit.
package struct PermitSidecarOptions: ParsableArguments, Sendable {
  @Option(
    "length", .integer(in: PermitTerms.lengthRange),
    help: "The number of permits of the semaphore.")
  private var length = PermitTerms().length

  @Option(
    "lock-seconds", .seconds(in: PermitTerms.expirationRange),
    help: "The TTL of the lock that protects the permit queue in Redis, in seconds.")
  private var lockTTL = Duration.seconds(PermitTerms().lockSeconds)

  @OptionGroup package var sidecar: SidecarOptions
  @OptionGroup package var permit: PermitOptions

  package init() {}

  /// The size of the semaphore, and how often the sidecar sends heartbeats.
  package var settings: PermitSettings {
    PermitSettings(length: length, lockTTL: lockTTL, heartbeatInterval: permit.heartbeatInterval)
  }
}
