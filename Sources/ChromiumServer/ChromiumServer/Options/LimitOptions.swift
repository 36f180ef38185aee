package import ArgumentParser
import ServiceKit

/// The command-line options for ``SessionLimits``.
package struct LimitOptions: ParsableArguments {
  @Option(help: "The maximum number of concurrent sessions (default: 10).")
  package var concurrency: String?

  @Option(help: "The maximum number of clients queued for a session (default: 10).")
  package var queue: String?

  @Option(help: "How long a client may stay queued (default: 30s).")
  package var queueTimeout: String?

  @Option(help: "The maximum duration of a session (default: 15m).")
  package var sessionTimeout: String?

  @Option(help: "How long a session may go without a message (default: 5m).")
  package var idleTimeout: String?

  @Option(help: "How long a new session waits for its first connection (default: 30s).")
  package var connectTimeout: String?

  @Option(
    help: """
      How long a session outlives its last connection, so that its client can reconnect \
      (default: 0s).
      """)
  package var reconnectTimeout: String?

  @Option(
    help: """
      A file that overrides these limits, such as {"concurrency": 4, "idleTimeout": "2m"}. It is \
      reloaded when it changes, and on SIGHUP.
      """, completion: .file())
  package var limitsFile: String?

  package init() {}

  func resolve(_ reader: inout OptionReader, _ configuration: inout ChromiumConfiguration) {
    let defaults = SessionLimits()
    let durationRange = SessionLimits.durationRange
    configuration.limits.concurrency = reader.integer(
      "concurrency", flag: concurrency, default: defaults.concurrency,
      in: SessionLimits.concurrencyRange)
    configuration.limits.queue = reader.integer(
      "queue", flag: queue, default: defaults.queue, in: SessionLimits.queueRange)
    configuration.limits.queueTimeout = reader.duration(
      "queue-timeout", flag: queueTimeout, default: defaults.queueTimeout, in: durationRange)
    configuration.limits.sessionTimeout = reader.duration(
      "session-timeout", flag: sessionTimeout, default: defaults.sessionTimeout, in: durationRange)
    configuration.limits.idleTimeout = reader.duration(
      "idle-timeout", flag: idleTimeout, default: defaults.idleTimeout, in: durationRange)
    configuration.limits.connectTimeout = reader.duration(
      "connect-timeout", flag: connectTimeout, default: defaults.connectTimeout, in: durationRange)
    configuration.limits.reconnectTimeout = reader.duration(
      "reconnect-timeout", flag: reconnectTimeout, default: defaults.reconnectTimeout,
      in: SessionLimits.reconnectTimeoutRange)
    configuration.limitsFile = reader.string("limits-file", flag: limitsFile)
  }
}
