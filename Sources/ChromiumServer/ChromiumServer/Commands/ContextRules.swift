import JSON

/// Confines a client to its own browser contexts (incognito-like profiles) when clients share one
/// browser (`--isolation context`).
///
/// A DevTools command goes to a target: a page, or the browser itself. Commands for the client's
/// own pages are allowed, except those that affect the whole browser. Commands for the browser
/// target must be on an allowlist.
struct ContextRules {
  let view: ContextView
  /// Whether the connection is to the browser target rather than to a page.
  var isBrowserTarget = true

  /// Protocol domains (method prefixes) that reach the whole browser, even when sent to a page.
  private static let browserWideDomains: Set<Substring> = [
    "Browser", "Target", "Storage", "SystemInfo", "Tracing", "Tethering", "Extensions", "PWA",
    "Memory",
  ]

  /// Page commands that affect other clients or the whole browser.
  private static let globalCommands: Set<String> = [
    "Emulation.addScreen", "Emulation.updateScreen", "Emulation.removeScreen",
    "Emulation.setPrimaryScreen", "Memory.setPressureNotificationsSuppressed",
    "Memory.simulatePressureNotification",
  ]

  /// Browser commands that are forwarded unchanged.
  private static let unrestrictedCommands: Set<String> = [
    "Browser.getVersion", "Target.setDiscoverTargets", "Target.detachFromTarget",
    "Schema.getDomains", "IO.read", "IO.close", "SystemInfo.getInfo",
    "SystemInfo.getFeatureState",
  ]

  /// Commands that take a `browserContextId`, and otherwise use the default context.
  private static let contextCommands: Set<String> = [
    "Browser.setDownloadBehavior", "Browser.grantPermissions", "Browser.setPermission",
    "Browser.resetPermissions", "Browser.cancelDownload", "Storage.getCookies",
    "Storage.setCookies", "Storage.clearCookies",
  ]

  /// Commands that take a `targetId`.
  private static let targetCommands: Set<String> = [
    "Target.activateTarget", "Target.closeTarget", "Target.getTargetInfo",
    "Target.autoAttachRelated",
  ]

  private static let windowCommands: Set<String> = [
    "Browser.getWindowBounds", "Browser.setWindowBounds", "Browser.setContentsSize",
  ]

  /// Domains that, when sent to a page, affect only its own context or process.
  private static let pageScopedDomains: Set<Substring> = ["Storage", "Memory"]

  /// Whether the commands of a DevTools session go to a page.
  private func isPageTarget(_ session: String?) -> Bool {
    session.map { !view.isBrowserTarget(session: $0) } ?? !isBrowserTarget
  }

  func decision(on command: Command) throws(JSONError) -> CommandDecision {
    if let id = command.id, PendingReplies.reservedIDs.contains(id) {
      return .reject(command.refused("the ID \(id) is reserved by the server"))
    }
    if Self.globalCommands.contains(command.method) {
      return .reject(unsupportedInSharedBrowser(command))
    }
    let isPageTarget = isPageTarget(command.session)
    if isPageTarget, !Self.browserWideDomains.contains(command.domain) { return .forward }
    switch command.method {
    case let method where Self.unrestrictedCommands.contains(method): return .forward
    case let method where Self.contextCommands.contains(method):
      if isPageTarget, command.domain == "Storage" { return try checkContext(command) ?? .forward }
      return try defaultingToMainContext(command)
    case let method where Self.targetCommands.contains(method):
      return try checkTarget(command, isRequired: !isPageTarget)
    case "Target.setAutoAttach":
      if !isPageTarget, command.session == nil {
        view.setPausesNewPages(try pausesNewPages(command))
      }
      return .forward
    case "Target.attachToTarget": return try checkTarget(command, isRequired: true)
    case "Target.sendMessageToTarget":
      guard let session = try command.parameters?.field("sessionId")?.string else {
        return try checkTarget(command, isRequired: true)
      }
      guard !view.isForeign(session: session), !view.isBrowserTarget(session: session) else {
        return .reject(command.refused("No session with given id"))
      }
      return try checkTarget(command, isRequired: false)
    case "Browser.getWindowForTarget":
      return try trackingReply(
        .window, command, try checkTarget(command, isRequired: !isPageTarget))
    case let method where Self.windowCommands.contains(method):
      let window = try command.parameters?.field("windowId")?.integer
      guard let window, view.owns(window: window) else {
        return .reject(command.refused("Browser window not found"))
      }
      return .forward
    case "Target.createTarget":
      return try trackingReply(.newTarget, command, try defaultingToMainContext(command))
    case "Target.attachToBrowserTarget":
      return try trackingReply(.browserSession, command, .forward)
    case "Target.getTargets": return try trackingReply(.targets, command, .forward)
    case "Target.getBrowserContexts": return try trackingReply(.contexts, command, .forward)
    case "Target.createBrowserContext":
      let endsWithConnection = try command.parameters?.field("disposeOnDetach")?.bool ?? false
      if !isPageTarget, !endsWithConnection, !view.isTooLarge { return .createContext(command) }
      // The browser disposes of it, even if the connection closes before the reply arrives.
      let message = try command.setting("disposeOnDetach", to: Array("true".utf8))
      return try trackingReply(.newContext, command, .rewrite(message))
    case "Target.disposeBrowserContext":
      let id = try command.parameters?.field("browserContextId")?.string ?? ""
      guard view.owns(context: id), id != view.main else { return unknownContext(command, id) }
      return try trackingReply(.disposedContext(id), command, .forward)
    default:
      if isPageTarget, Self.pageScopedDomains.contains(command.domain) {
        return try checkContext(command) ?? .forward
      }
      return .reject(unsupportedInSharedBrowser(command))
    }
  }

  private func unsupportedInSharedBrowser(_ command: Command) -> CommandError {
    command.refused("not allowed while clients share one browser (--isolation context)")
  }

  /// Whether a `Target.setAutoAttach` command pauses new pages, directly or through their tabs.
  private func pausesNewPages(_ command: Command) throws(JSONError) -> Bool {
    guard let parameters = command.parameters, try parameters.field("autoAttach")?.bool == true,
      try parameters.field("waitForDebuggerOnStart")?.bool == true
    else { return false }
    guard let filter = try parameters.field("filter")?.elements else { return true }
    for type in ["page", "tab"] {
      // The first entry that matches decides.
      for entry in filter {
        if let name = try entry.field("type")?.string, name != type { continue }
        if try entry.field("exclude")?.bool != true { return true }
        break
      }
    }
    return false
  }

  /// Checks the command's context, or sets it to the client's main context if it names none.
  private func defaultingToMainContext(_ command: Command) throws(JSONError) -> CommandDecision {
    if let decision = try checkContext(command) { return decision }
    return .rewrite(try command.setting("browserContextId", to: view.main))
  }

  /// Checks that the client owns the command's context. Returns nil if the command names none.
  private func checkContext(_ command: Command) throws(JSONError) -> CommandDecision? {
    guard let field = try command.parameters?.field("browserContextId"), !field.isNull else {
      return nil
    }
    guard let id = field.string, view.owns(context: id) else {
      return unknownContext(command, field.string ?? "")
    }
    return .forward
  }

  private func unknownContext(_ command: Command, _ id: String) -> CommandDecision {
    .reject(command.refused("Failed to find context with id \(id)"))
  }

  private func checkTarget(
    _ command: Command, isRequired: Bool
  ) throws(JSONError) -> CommandDecision {
    guard let field = try command.parameters?.field("targetId") else {
      // Without a `targetId`, the command applies to the target that receives it.
      return !isRequired || command.method == "Target.getTargetInfo"
        ? .forward : .reject(command.refused("targetId is missing"))
    }
    guard let id = field.string, view.owns(target: id) else {
      return .reject(command.refused("No target with given id found"))
    }
    return .forward
  }

  /// Gives an allowed command a reserved ID, so that ``MessageFilter`` intercepts its reply.
  private func trackingReply(
    _ purpose: PendingReplies.Purpose, _ command: Command, _ decision: CommandDecision
  ) throws(JSONError) -> CommandDecision {
    var message = command.bytes
    switch decision {
    case .reject, .rejectInTarget, .createContext, .endSession: return decision
    case .forward: break
    case .rewrite(let changed): message = changed
    }
    guard let client = command.id, let id = view.replies.add(purpose, client: client) else {
      return .reject(command.refused("the command has no ID, or too many replies are pending"))
    }
    return .rewrite(try Command.renumbering(message, to: id))
  }
}
