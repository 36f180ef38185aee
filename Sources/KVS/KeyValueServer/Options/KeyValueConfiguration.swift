package import Logging
import ServiceKit

/// How http-kvs serves.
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
  var isEveryRequestLogged = false
  var servesDirectoryIndex = false
  var anonymousReadPrefix: String?
  var tokensFile: String?
  var trustedField: String?
  var crossOrigin = CrossOrigin()

  init(store: StoreConfiguration) { self.store = store }

  /// Says at start what people should know.
  package func warn(_ logger: Logger) {
    store.warn(logger)
    let isGuarded = tokensFile != nil || trustedField != nil
    if !isGuarded, !address.isLoopback {
      logger.warning(
        "everybody who can connect may do everything", metadata: ["address": "\(address)"])
    }
  }
}
