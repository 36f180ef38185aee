import JSON

/// What a client may not tell the browser that it was lent: to go around the proxy that keeps it
/// away from private networks, to open what is no page of the web, and to read and write files of
/// this machine.
struct CommandRules {
  /// Whether networks of any kind may be reached, so that another proxy is no way around anything.
  var allowsAnyNetwork: Bool
  /// The session's own directory for files that its pages download.
  var downloads: String
  /// Where clients may name files, to give them to pages and to have them written; nil: nowhere.
  var sharedDirectory: SharedDirectory?
  /// Of a session that shares its browser with others.
  var context: ContextRules?

  /// Commands within commands, beyond which nothing is looked at any more.
  private static let maximumDepth = 4

  /// Whether a command may pass of which no more is known than its method and session.
  func mayBeLong(_ method: String, session: String?) -> Bool {
    !Self.inspected.contains(method) && !Self.isOfThisMachine(method)
      && context?.mayBeLong(method, session: session) != false
  }

  /// Of domains that open files of this machine, or install what does.
  private static func isOfThisMachine(_ method: String) -> Bool {
    ["Extensions.", "PWA.", "Tethering."].contains { method.hasPrefix($0) }
  }

  private static let inspected: Set<String> = [
    "Browser.close", "Browser.executeBrowserCommand", "Browser.setDownloadBehavior",
    "DOM.setFileInputFiles", "Fetch.continueRequest",
    "Input.dispatchDragEvent", "Network.continueInterceptedRequest",
    "Network.loadNetworkResource", "Page.navigate", "Page.setDownloadBehavior",
    "Target.createBrowserContext", "Target.createTarget", "Target.exposeDevToolsProtocol",
    "Target.openDevTools", "Target.sendMessageToTarget", "Target.setRemoteLocations",
  ]

  func verdict(on message: [UInt8]) -> CommandVerdict { verdict(on: message, depth: 0) }

  private func verdict(on message: [UInt8], depth: Int) -> CommandVerdict {
    judged(message) { command throws(JSONError) in
      let verdict = try verdict(on: command, depth)
      guard case .passes = verdict, let context else { return verdict }
      return try context.verdict(on: command)
    }
  }

  /// What `judge` says of a command; what can be read in two ways is refused.
  private func judged(
    _ message: [UInt8], _ judge: (Command) throws(JSONError) -> CommandVerdict
  ) -> CommandVerdict {
    let command: Command
    do throws(CommandRefusal) {
      guard let known = try Command(parsing: message) else { return .passes }
      command = known
    } catch {
      return .isRefused(error)
    }
    do throws(JSONError) {
      return try judge(command)
    } catch {
      return .isRefused(
        CommandRefusal(
          id: command.id, session: command.session, code: -32700,
          reason: "Message must be a valid JSON object: \(error)"))
    }
  }

  private func verdict(
    on command: Command, _ depth: Int
  ) throws(JSONError) -> CommandVerdict {
    switch command.method {
    case let method where Self.isOfThisMachine(method):
      return .isRefused(command.refused("not on this server"))
    case "Browser.close": return .endsSession(reply: command.reply)
    case "Target.createBrowserContext":
      let proxy = try command.parameters?.field("proxyServer")
      let bypass = try command.parameters?.field("proxyBypassList")
      guard proxy != nil || bypass != nil, !allowsAnyNetwork else { return .passes }
      return .isRefused(
        command.refused("this server does not let a context have a proxy of its own"))
    case "Target.setRemoteLocations", "Target.exposeDevToolsProtocol",
      "Target.openDevTools", "Browser.executeBrowserCommand":
      // Commands of pages would be seen by nobody on their way; the others reach this machine.
      return .isRefused(command.refused("not on this server"))
    case "Page.navigate", "Target.createTarget", "Fetch.continueRequest",
      "Network.continueInterceptedRequest", "Network.loadNetworkResource":
      guard let url = try command.parameters?.field("url")?.string,
        let scheme = CommandURL.schemeThatIsRefused(of: url)
      else { return .passes }
      return .isRefused(command.refused("this server opens no \(scheme): addresses"))
    case "Browser.setDownloadBehavior", "Page.setDownloadBehavior":
      guard let path = try command.parameters?.field("downloadPath") else { return .passes }
      if let path = path.string, sharedDirectory?.contains(path) == true { return .passes }
      let changed = try command.setting("downloadPath", to: downloads)
      // The context is set too, where there is one.
      return verdictInContext(on: changed)
    case "DOM.setFileInputFiles":
      return try fileVerdict(on: command, try command.parameters?.field("files"))
    case "Input.dispatchDragEvent":
      return try fileVerdict(on: command, try command.parameters?.field("data", "files"))
    case "Target.sendMessageToTarget":
      // The answers come within other messages, where nobody looks for what belongs to others.
      guard context == nil else {
        return .isRefused(command.refused("attach with flatten instead (--isolation context)"))
      }
      return try innerVerdict(on: command, depth)
    default: return .passes
    }
  }

  private func verdictInContext(on message: [UInt8]) -> CommandVerdict {
    guard let context else { return .becomes(message) }
    return judged(message) { command throws(JSONError) in
      let verdict = try context.verdict(on: command)
      if case .passes = verdict { return .becomes(message) }
      return verdict
    }
  }

  private func fileVerdict(
    on command: Command, _ files: JSONNode?
  ) throws(JSONError) -> CommandVerdict {
    let paths = files?.elements ?? []
    let areShared = paths.allSatisfy { node in
      node.string.flatMap { sharedDirectory?.contains($0) } ?? false
    }
    if areShared { return .passes }
    let place = sharedDirectory.map { "outside of \($0.path)" } ?? "of its own machine"
    return .isRefused(command.refused("this server gives pages no files \(place)"))
  }

  private func innerVerdict(
    on command: Command, _ depth: Int
  ) throws(JSONError) -> CommandVerdict {
    guard let message = try command.parameters?.field("message")?.string else { return .passes }
    guard depth < Self.maximumDepth else {
      return .isRefused(command.refused("nested too deeply"))
    }
    switch verdict(on: Array(message.utf8), depth: depth + 1) {
    case .passes: return .passes
    case .endsSession: return .endsSession(reply: command.reply)
    case .becomes(let inner):
      return .becomes(
        try command.setting("message", to: String(decoding: inner, as: UTF8.self)))
    case .isRefused(let refusal):
      return .isRefused(
        CommandRefusal(
          id: command.id, session: command.session, code: refusal.code, reason: refusal.reason))
    }
  }
}
