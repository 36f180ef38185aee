import ArgumentParser
import ServiceKit

/// The limits on the number and duration of clients' browser sessions.
struct SessionLimits: ParsableArguments, Sendable {
  @Option("concurrency", .integer(in: 1...1000), help: "The maximum number of concurrent sessions.")
  var concurrency = 10

  @Option(
    "queue", .integer(in: 0...100_000),
    help: "The maximum number of clients queued for a session.")
  var queue = 10

  @Option(
    "queue-timeout", .duration(in: timeoutRange), help: "How long a client may stay queued.")
  var queueTimeout = Duration.seconds(30)

  @Option(
    "session-timeout", .duration(in: timeoutRange), help: "The maximum duration of a session.")
  var sessionTimeout = Duration.seconds(15 * 60)

  @Option(
    "idle-timeout", .duration(in: timeoutRange),
    help: "How long a session may go without a message.")
  var idleTimeout = Duration.seconds(5 * 60)

  @Option(
    "connect-timeout", .duration(in: timeoutRange),
    help: "How long a new session waits for its first connection.")
  var connectTimeout = Duration.seconds(30)

  @Option(
    "reconnect-timeout", .duration(in: Duration.zero...timeoutRange.upperBound),
    help: "How long a session outlives its last connection, so that its client can reconnect.")
  var reconnectTimeout = Duration.zero
}

private let timeoutRange = Duration.milliseconds(10)...(.seconds(7 * 86_400))
