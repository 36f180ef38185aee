import NIOCore
import Redis

extension SocketAddress {
  /// The address for logs and errors: `host:port`, or the path of a Unix socket. NIO's
  /// `description` also has the address family and the host name.
  package var text: String {
    guard let host = ipAddress, let port else { return pathname ?? "" }
    return RedisAddress(host: host, port: port).description
  }
}
