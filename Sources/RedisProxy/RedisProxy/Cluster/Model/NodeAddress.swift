import Core

/// The host and port that a node of a cluster announces.
struct NodeAddress: Hashable, CustomStringConvertible {
  let host: String
  let port: Int

  var description: String { ServerURL.authority(host: host, port: port) }
}

extension NodeAddress {
  /// Returns nil for an invalid port.
  ///
  /// - Parameter sender: The node that has named this one. An empty host stands for its host.
  init?(host: some StringProtocol, port: Int?, namedBy sender: NodeAddress) {
    guard let port, (1...65_535).contains(port) else { return nil }
    self.init(host: host.isEmpty ? sender.host : String(host), port: port)
  }

  /// Parses `host:port`. Nodes write an IPv6 address without brackets.
  init?(_ text: Substring, namedBy sender: NodeAddress) {
    guard let colon = text.lastIndex(of: ":") else { return nil }
    self.init(host: text[..<colon], port: Int(text[colon...].dropFirst()), namedBy: sender)
  }
}
