package import ArgumentParser
package import ServiceKit

/// The options of the sidecar that holds a Pod's semaphore permit. The permit queue is the list of
/// free permits. The webhook sets them from the Pod's annotations.
package struct PermitOptions: ParsableArguments {
  @Option(help: "The number of permits of the semaphore (default: 1).")
  package var length: String?

  @Option(
    help: "The TTL of the lock that protects the permit queue, in seconds (default: 60).")
  package var lockSeconds: String?

  @OptionGroup package var heartbeats: HeartbeatOptions

  package init() {}

  package func resolve(
    _ reader: inout OptionReader, queue: QueueConfiguration
  ) -> PermitSettings {
    PermitSettings(
      length: reader.integer(
        "length", flag: length, default: 1, in: PermitTerms.lengthRange),
      lockTTL: .seconds(
        reader.integer(
          "lock-seconds", flag: lockSeconds, default: 60, in: PermitTerms.expirationRange)),
      heartbeatInterval: heartbeats.resolve(&reader, queue: queue))
  }
}
