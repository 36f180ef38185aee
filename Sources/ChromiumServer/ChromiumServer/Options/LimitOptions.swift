import ArgumentParser
import ServiceKit

/// The options for ``SessionLimits``.
struct LimitOptions: ParsableArguments {
  @Option(
    "concurrency", .integer(in: SessionLimits.concurrencyRange),
    help: "The maximum number of concurrent sessions.")
  private var concurrency = SessionLimits().concurrency

  @Option(
    "queue", .integer(in: SessionLimits.queueRange),
    help: "The maximum number of clients queued for a session.")
  private var queue = SessionLimits().queue

  @Option(
    "queue-timeout", .duration(in: SessionLimits.durationRange),
    help: "How long a client may stay queued.")
  private var queueTimeout = SessionLimits().queueTimeout

  @Option(
    "session-timeout", .duration(in: SessionLimits.durationRange),
    help: "The maximum duration of a session.")
  private var sessionTimeout = SessionLimits().sessionTimeout

  @Option(
    "idle-timeout", .duration(in: SessionLimits.durationRange),
    help: "How long a session may go without a message.")
  private var idleTimeout = SessionLimits().idleTimeout

  @Option(
    "connect-timeout", .duration(in: SessionLimits.durationRange),
    help: "How long a new session waits for its first connection.")
  private var connectTimeout = SessionLimits().connectTimeout

  @Option(
    "reconnect-timeout", .duration(in: SessionLimits.reconnectTimeoutRange),
    help: "How long a session outlives its last connection, so that its client can reconnect.")
  private var reconnectTimeout = SessionLimits().reconnectTimeout

  @Option(
    "limits-file", .file,
    help: """
      A file that overrides these limits, such as {"concurrency": 4, "idleTimeout": "2m"}. It is \
      reloaded when it changes, and on SIGHUP.
      """)
  var file: String?

  /// The limits before ``file`` overrides them.
  var base: SessionLimits {
    var limits = SessionLimits()
    limits.concurrency = concurrency
    limits.queue = queue
    limits.queueTimeout = queueTimeout
    limits.sessionTimeout = sessionTimeout
    limits.idleTimeout = idleTimeout
    limits.connectTimeout = connectTimeout
    limits.reconnectTimeout = reconnectTimeout
    return limits
  }
}
