import ArgumentParser
package import Redis
import ServiceKit

/// The options for the proxy's credentials, and for TLS to the servers.
package struct SecurityOptions: ParsableArguments, LoginOptions {
  @Option("remote-username", .string, help: "The Redis user for clients that do not log in.")
  var username: String?

  @Option(
    "remote-username-file", .secretFile,
    help: "A file that contains --remote-username. It is reloaded when it changes.")
  var usernameFromFile: Secret?

  @Option(
    secret: "remote-password",
    help: """
      A file with the Redis password for clients that do not log in. It is reloaded when it \
      changes. Alternatively, set REMOTE_PASSWORD.
      """)
  var password: Secret?

  @Flag("remote-tls", help: "Use TLS even without rediss://, as for servers that sentinels report.")
  private var usesTLS = false

  @Option("remote-ca-file", .file, help: "The CA bundle (PEM) that verifies the servers.")
  private var caFile: String?

  @Option("remote-certificate-file", .file, help: "The proxy's client certificate (PEM).")
  private var certificateFile: String?

  @Option("remote-key-file", .file, help: "The key of the client certificate (PEM).")
  private var keyFile: String?

  @Option("remote-server-name", .string, help: "The name to verify in the servers' certificates.")
  private var serverName: String?

  /// The settings for the servers and the sentinels that use TLS.
  package var tls: RedisTLS {
    RedisTLS(
      caFile: caFile, certificateFile: certificateFile, keyFile: keyFile, serverName: serverName)
  }

  /// Returns nil unless the address has the scheme `rediss`, or `--remote-tls` is set.
  package func tls(for address: RedisAddress?) -> RedisTLS? {
    usesTLS || address?.usesTLS == true ? tls : nil
  }

  package func validate() {
    validateLogin("remote")
    if (certificateFile == nil) != (keyFile == nil) {
      OptionContext.reject(
        "remote-certificate-file", value: certificateFile,
        allowed: "a certificate together with --remote-key-file, or neither")
    }
  }
}
