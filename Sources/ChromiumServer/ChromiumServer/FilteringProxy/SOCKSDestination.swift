import Core
import NIOCore
import NIOSOCKS

/// The host and port of a SOCKS `CONNECT` request.
struct SOCKSDestination: Hashable, Sendable, CustomStringConvertible {
  enum Host: Hashable, Sendable {
    case address(IPAddress)
    case name(String)
  }

  let host: Host
  let port: Int

  /// Returns nil unless the host is non-empty, visible ASCII. A resolver might truncate any other
  /// name, and a log could not show it.
  init?(_ address: SOCKSAddress) {
    let name: String
    switch address {
    case .address(let socket): (name, port) = (socket.ipAddress ?? "", socket.port ?? 0)
    case .domain(let domain, let domainPort): (name, port) = (domain, domainPort)
    }
    guard !name.isEmpty, name.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f }) else { return nil }
    // Browsers send IP literals as domain names too.
    host = IPAddress(name).map { .address($0) } ?? .name(name)
  }

  var description: String {
    switch host {
    case .address(let address) where !address.isIPv4: "[\(address)]:\(port)"
    case .address(let address): "\(address):\(port)"
    case .name(let name): "\(name):\(port)"
    }
  }
}
