/// The server-wide settings from which each connection's ``CommandRules`` are built.
struct CommandPolicy: Sendable {
  /// Nil if the SSRF filter is off.
  var proxy: FilteringProxy?
  var sharedDirectory: SharedDirectory?

  /// Returns the rules for one client connection.
  func rules(for allocation: BrowserAllocation) -> CommandRules {
    var forwarder: CommandRules.PortForwarder?
    if let proxy {
      forwarder = { try allocation.forwardedPorts.port(to: $0, through: proxy) }
    }
    return CommandRules(
      forwarder: forwarder, downloads: allocation.downloads, sharedDirectory: sharedDirectory)
  }
}
