package import Logging
import ServiceKit

/// The validated settings of the server.
package struct KeyValueConfiguration: Sendable {
  package var store: StoreConfiguration
  var address = ListenAddress.tcp(host: "127.0.0.1", port: 8080)
  var monitorAddress = ListenAddress.tcp(host: "127.0.0.1", port: 8081)
  var gracePeriod = Duration.seconds(10)
  var lameDuck = Duration.seconds(1)
  var keepsAlive = true
  var idleTimeout = Duration.seconds(120)
  var maximumConnections = 16_384
  var maximumValueBytes = 5 << 30
  var logsEveryRequest = false
  var servesDirectoryIndex = false
  var anonymousReadPrefix: String?
  var tokensFile: String?
  var trustedHeader: String?
  var cors = CORSPolicy()

  init(store: StoreConfiguration) { self.store = store }

  /// Logs a warning for each setting that risks data or access.
  package func logWarnings(to logger: Logger) {
    store.logWarnings(to: logger)
    let requiresAuthentication = tokensFile != nil || trustedHeader != nil
    if !requiresAuthentication, !address.isLoopback {
      logger.warning(
        "authentication is off: every client has full access", metadata: ["address": "\(address)"])
    }
  }
}
