/// The server-wide settings from which each connection's ``CommandRules`` are built.
struct CommandPolicy: Sendable {
  var allowsAnyNetwork: Bool
  var sharedDirectory: SharedDirectory?
  let pausingConnections = PausingConnections()

  /// Returns the rules for one client connection.
  func rules(for lease: BrowserLease, isBrowserTarget: Bool) -> CommandRules {
    CommandRules(
      allowsAnyNetwork: allowsAnyNetwork, downloads: lease.downloads,
      sharedDirectory: sharedDirectory,
      context: lease.ownership.map {
        ContextRules(
          view: ContextView($0, pausingConnections: pausingConnections),
          isBrowserTarget: isBrowserTarget)
      })
  }
}
