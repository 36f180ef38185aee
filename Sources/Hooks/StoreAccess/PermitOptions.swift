package import ArgumentParser
import PodContract
import ServiceKit

/// The options that the webhook for semaphores passes on to its sidecars.
package struct PermitOptions: ParsableArguments, Sendable {
  @Option(
    "heartbeat-interval-seconds", .seconds(in: 1...3600),
    help: "Seconds between a sidecar's heartbeats, from 1 to 3600.")
  package var heartbeatInterval = Duration.seconds(PermitTerms().heartbeatIntervalSeconds)

  @OptionGroup(title: "Store") package var queue: QueueOptions

  package init() {}

  /// The stale threshold must allow for one lost heartbeat.
  package func validate() {
    guard queue.staleAfter <= heartbeatInterval * 2 else { return }
    OptionContext.reject(
      "stale-threshold-seconds", value: String(queue.staleAfter.components.seconds),
      allowed: "more than twice --heartbeat-interval-seconds, which is "
        + String(heartbeatInterval.components.seconds))
  }
}
