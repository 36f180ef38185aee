/// The server-wide settings from which each connection's ``CommandRules`` are built.
struct CommandPolicy: Sendable {
  /// Nil if the SSRF filter is off.
  var proxy: FilteringProxy?
  var sharedDirectory: SharedDirectory?
  let pausingConnections = PausingConnections()

  /// Returns the rules for one client connection.
  func rules(for allocation: BrowserAllocation, isBrowserTarget: Bool) -> CommandRules {
    var forwarder: CommandRules.PortForwarder?
    if let proxy {
      forwarder = { try allocation.forwardedPorts.port(to: $0, through: proxy) }
    }
    return CommandRules(
      forwarder: forwarder, downloads: allocation.downloads,
      sharedDirectory: sharedDirectory,
      context: allocation.ownership.map {
        ContextRules(
          view: ContextView($0, pausingConnections: pausingConnections),
          isBrowserTarget: isBrowserTarget)
      })
  }
}
