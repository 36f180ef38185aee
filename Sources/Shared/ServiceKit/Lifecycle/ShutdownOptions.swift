import ArgumentParser

/// The options that time a server's graceful shutdown; see ``ServiceRunner``.
package struct ShutdownOptions: ParsableArguments, Sendable {
  @Option(
    "lameduck", .duration(in: .zero...(.seconds(300))),
    help: "How long to keep serving after SIGTERM before shutdown starts.")
  package var lameDuck = Duration.seconds(1)

  @Option(
    "termination-grace-period", .duration(in: .zero...(.seconds(86_400))),
    help: "How long requests in flight may take during shutdown.")
  package var gracePeriod = Duration.seconds(10)

  package init() {}
}
