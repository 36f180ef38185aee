/// The server-wide settings from which each connection's ``CommandRules`` are built.
struct CommandPolicy: Sendable {
  var allowsAnyNetwork: Bool
  var sharedDirectory: SharedDirectory?
  let pausingConnections = PausingConnections()

  /// Returns the rules for one client connection.
  func rules(for allocation: BrowserAllocation, isBrowserTarget: Bool) -> CommandRules {
    CommandRules(
      allowsAnyNetwork: allowsAnyNetwork, downloads: allocation.downloads,
      sharedDirectory: sharedDirectory,
      context: allocation.ownership.map {
        ContextRules(
          view: ContextView($0, pausingConnections: pausingConnections),
          isBrowserTarget: isBrowserTarget)
      })
  }
}
