package import Logging
import NIOCore
import NIOHTTP1

extension HTTPExchange {
  /// Adds the client's address to the fields of an access log.
  ///
  /// `client` is the connection's IP address, which a Unix socket lacks. `forwarded_for` is the end of
  /// `X-Forwarded-For`, where proxies append addresses. A client can put anything before those.
  package func addClient(to metadata: inout Logger.Metadata) {
    if let address = channel.remoteAddress?.ipAddress { metadata["client"] = "\(address)" }
    let forwarded = request.headers["x-forwarded-for"].joined(separator: ", ")
    if !forwarded.isEmpty { metadata["forwarded_for"] = "\(forwarded.suffix(128))" }
  }
}
