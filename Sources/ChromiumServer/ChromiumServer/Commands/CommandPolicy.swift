/// What holds for the commands of all clients.
struct CommandPolicy: Sendable {
  var allowsAnyNetwork: Bool
  var sharedDirectory: SharedDirectory?
  let pausingConnections = PausingConnections()

  /// For one connection of a client.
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
