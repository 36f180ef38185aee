import NIOCore
package import NIOSSL
package import Redis
import ServiceKit

/// The TLS settings for one connection to a server.
package struct UpstreamTLS {
  package let context: NIOSSLContext
  /// The name for SNI and verification; nil to verify the IP address.
  let serverName: String?
}

/// Caches a TLS context until one of its files changes, because loading the system's CAs is slow.
package final class TLSContextCache {
  private var cached: (tls: RedisTLS, files: WatchedFiles, context: NIOSSLContext)?

  package init() {}

  /// Returns the settings for the server configured as `address`, or nil for plain TCP.
  package func settings(for address: RedisAddress?, tls configured: RedisTLS?) throws
    -> UpstreamTLS?
  {
    guard let address, let tls = address.tls(fallback: configured) else { return nil }
    if cached?.tls != tls || cached?.files.hasChanged == true {
      let files = WatchedFiles([tls.caFile, tls.certificateFile, tls.keyFile].compactMap { $0 })
      cached = (tls, files, try tls.makeContext(address: address))
    }
    let name = tls.serverName ?? address.host
    let isLiteral = (try? SocketAddress(ipAddress: name, port: 0)) != nil
    return cached.map { UpstreamTLS(context: $0.context, serverName: isLiteral ? nil : name) }
  }
}
