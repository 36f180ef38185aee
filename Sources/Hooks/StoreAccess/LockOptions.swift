package import ArgumentParser
import PodContract
import ServiceKit

/// The options that the webhook for locks passes on to its sidecars.
package struct LockOptions: ParsableArguments, Sendable {
  @Option(
    "release-delay-seconds", .seconds(in: 0...3600),
    help: "Seconds until another Pod can acquire a lock that was released.")
  package var releaseDelay = Duration.seconds(LockTerms().releaseDelaySeconds)

  @OptionGroup(title: "Store") package var store: StoreOptions

  package init() {}
}
