/// What holds for the commands of all clients.
struct CommandPolicy: Sendable {
  var allowsAnyNetwork: Bool
  var sharedDirectory: SharedDirectory?
  let pausingClients = PausingClients()

  /// For one connection of a client.
  func rules(for lodging: Lodging, isBrowsers: Bool) -> CommandRules {
    CommandRules(
      allowsAnyNetwork: allowsAnyNetwork, downloads: lodging.downloads,
      sharedDirectory: sharedDirectory,
      context: lodging.ownership.map {
        ContextRules(view: ContextView($0, pausingClients: pausingClients), isBrowsers: isBrowsers)
      })
  }
}
