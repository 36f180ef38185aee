package import ArgumentParser
package import ServiceKit

/// The lease options of the sidecar that holds a Pod's lock. The webhook sets them from the Pod's
/// annotations.
package struct LockOptions: ParsableArguments {
  @Option(help: "Seconds from the last renewal until the lock expires (default: 60).")
  package var expirationSeconds: String?

  @Option(
    help: """
      Treat the lock as lost this many seconds before it expires, at most a third of the \
      expiration (default: 3).
      """)
  package var fenceMarginSeconds: String?

  @OptionGroup package var release: ReleaseOptions

  package init() {}

  /// The fence margin, the time to stop the application before expiry, is at most a third of the
  /// lease.
  private static let marginDivisor = 3

  /// - Parameters:
  ///   - gracePeriod: The Pod's termination grace period.
  ///   - usesLeases: Whether the store is Kubernetes Leases.
  package func resolve(
    _ reader: inout OptionReader, gracePeriod: Duration, usesLeases: Bool = false
  ) -> LockTiming {
    let expiration = reader.integer(
      "expiration-seconds", flag: expirationSeconds, default: 60,
      in: LockTerms.expirationRange)
    let margin = reader.integer(
      "fence-margin-seconds", flag: fenceMarginSeconds,
      default: min(3, expiration / Self.marginDivisor), in: 0...31_536_000)
    return LockTiming(
      expiration: .seconds(expiration),
      fenceMargin: .seconds(min(margin, expiration / Self.marginDivisor)),
      releaseDelay: release.resolve(&reader),
      outlastsOutages: usesLeases)
  }
}

/// The release delay option, which the webhook passes on to its sidecars.
package struct ReleaseOptions: ParsableArguments {
  @Option(help: "Seconds until another Pod can acquire a lock that was released (default: 0).")
  package var releaseDelaySeconds: String?

  package init() {}

  /// Returns the delay. Zero deletes the lock at once.
  package func resolve(_ reader: inout OptionReader) -> Duration {
    .seconds(
      reader.integer(
        "release-delay-seconds", flag: releaseDelaySeconds, default: 0, in: 0...3600))
  }
}
