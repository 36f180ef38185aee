import Core
package import NIOCore

/// The host and port of a server, such as those that a node of a cluster announces.
package struct NodeAddress: Hashable, CustomStringConvertible {
  package let host: String
  package let port: Int

  package init(host: String, port: Int) {
    self.host = host
    self.port = port
  }

  package var description: String { ServerURL.authority(host: host, port: port) }
}

extension NodeAddress {
  package init(_ address: SocketAddress) {
    self.init(host: address.ipAddress ?? "", port: address.port ?? 0)
  }

  /// Returns nil for an invalid port.
  ///
  /// - Parameter sender: The node that has named this one. An empty host stands for its host.
  package init?(host: some StringProtocol, port: Int?, namedBy sender: NodeAddress) {
    guard let port, (1...65_535).contains(port) else { return nil }
    self.init(host: host.isEmpty ? sender.host : String(host), port: port)
  }

  /// Parses `host:port`. Nodes write an IPv6 address without brackets.
  package init?(_ text: Substring, namedBy sender: NodeAddress) {
    guard let colon = text.lastIndex(of: ":") else { return nil }
    self.init(host: text[..<colon], port: Int(text[colon...].dropFirst()), namedBy: sender)
  }
}
