import Core
package import Logging
import ServiceKit

/// The validated settings of the server.
package struct ChromiumConfiguration: Sendable {
  var address = ListenAddress.tcp(host: "127.0.0.1", port: 59222)
  var monitorAddress = ListenAddress.tcp(host: "127.0.0.1", port: 8080)
  var chromium = "chromium"
  var dataDirectory = ""
  var sharedDirectory: String?
  var isolation = SessionManager.Isolation.browser
  /// The number of idle browsers to keep ready.
  var prewarm = 1
  var limits = SessionLimits()
  var limitsFile: String?
  var maximumCommandMiB = 96
  var hasSessionPerIP = false
  var tokenFile: String?
  var proxyServer: String?
  var allowsPrivateNetworks = false
  /// Public networks that pages may not reach.
  var blockedNetworks: [AddressRange] = []
  var isSandboxed = true
  var trustsForwarded = false
  var gracePeriod = Duration.seconds(25)
  /// How long new sessions are still accepted after SIGTERM, before the grace period starts.
  var lameDuck = Duration.seconds(1)

  /// Logs a warning for each insecure setting.
  package func warn(_ logger: Logger) {
    if tokenFile == nil, !address.isLoopback {
      logger.warning(
        "Authentication is off: any client that can connect gets a browser",
        metadata: ["address": "\(address)"])
    }
    if !isSandboxed {
      logger.warning("The sandbox is off: a compromised page has all privileges of this server")
    }
  }
}
