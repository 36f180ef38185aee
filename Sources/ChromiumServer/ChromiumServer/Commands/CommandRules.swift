import JSON

/// Rejects or rewrites the DevTools commands with which a client could bypass the SSRF filter, open
/// non-web URLs, or read and write the server's files.
struct CommandRules {
  /// The deepest nesting of `Target.sendMessageToTarget` that is allowed.
  static let maximumDepth = 4

  /// Returns a port of 127.0.0.1 that leads to a destination through the SSRF filter.
  typealias PortForwarder = (SOCKSDestination) throws -> Int

  /// Nil if the SSRF filter is off, so that a client's own proxy bypasses nothing.
  private let forwarder: PortForwarder?
  /// The session's download directory.
  private let downloads: String
  /// Where clients may name files to upload or download. Nil allows none.
  private let sharedDirectory: SharedDirectory?
  /// The errors for refused nested commands, which ``ReplyFilter`` delivers.
  let refusals = PendingRefusals()

  init(forwarder: PortForwarder?, downloads: String, sharedDirectory: SharedDirectory?) {
    self.forwarder = forwarder
    self.downloads = downloads
    self.sharedDirectory = sharedDirectory
  }

  /// Whether a method's domain can open the host's files, or install something that can.
  private static func accessesHost(_ method: String) -> Bool {
    ["Extensions.", "PWA.", "Tethering."].contains { method.hasPrefix($0) }
  }

  /// Decides what happens to a client's message.
  ///
  /// - Parameter failure: If set, the innermost command is refused for this reason.
  func decision(on message: [UInt8], failure: String? = nil) -> CommandDecision {
    decision(on: message, depth: 0, failure: failure)
  }

  private func decision(on message: [UInt8], depth: Int, failure: String?) -> CommandDecision {
    parseAndDecide(message) { command throws(JSONError) in
      if command.method == "Target.sendMessageToTarget",
        let inner = try command.parameters?.field("message")?.string
      {
        return try wrapperDecision(on: command, inner, depth: depth, failure: failure)
      }
      if let failure { return .reject(command.refused(failure)) }
      return try methodDecision(on: command)
    }
  }

  /// Parses a command and passes it to `decide`. Invalid or ambiguous JSON is rejected.
  private func parseAndDecide(
    _ message: [UInt8], _ decide: (Command) throws(JSONError) -> CommandDecision
  ) -> CommandDecision {
    let command: Command
    do throws(CommandError) {
      guard let parsed = try Command(parsing: message) else { return .forward }
      command = parsed
    } catch {
      return .reject(error)
    }
    do throws(JSONError) {
      return try decide(command)
    } catch {
      return .reject(
        CommandError(
          id: command.id, session: command.session, code: -32700,
          reason: "Message must be a valid JSON object: \(error)"))
    }
  }

  private func methodDecision(on command: Command) throws(JSONError) -> CommandDecision {
    switch command.method {
    case let method where Self.accessesHost(method):
      return .reject(command.refused("not allowed on this server"))
    case "Browser.close": return .endSession(reply: command.reply())
    case "Target.createBrowserContext": return try proxyDecision(on: command)
    case "Target.setRemoteLocations", "Target.exposeDevToolsProtocol",
      "Target.openDevTools", "Browser.executeBrowserCommand":
      // Commands sent from a page would bypass these rules. The others reach the host.
      return .reject(command.refused("not allowed on this server"))
    case "Page.navigate", "Target.createTarget", "Fetch.continueRequest",
      "Network.continueInterceptedRequest", "Network.loadNetworkResource":
      guard let url = try command.parameters?.field("url")?.string,
        let scheme = CommandURL.blockedScheme(of: url)
      else { return .forward }
      return .reject(command.refused("\(scheme): URLs are not allowed"))
    case "Browser.setDownloadBehavior", "Page.setDownloadBehavior":
      guard let path = try command.parameters?.field("downloadPath") else { return .forward }
      if let path = path.string, sharedDirectory?.contains(path) == true { return .forward }
      return .rewrite(try command.setting("downloadPath", to: downloads))
    case "DOM.setFileInputFiles":
      return try fileDecision(on: command, try command.parameters?.field("files"))
    case "Input.dispatchDragEvent":
      return try fileDecision(on: command, try command.parameters?.field("data", "files"))
    default: return .forward
    }
  }

  /// Replaces a new context's proxy with a local port that leads to it through the SSRF filter.
  private func proxyDecision(on command: Command) throws(JSONError) -> CommandDecision {
    let server = try command.parameters?.field("proxyServer")
    let bypass = try command.parameters?.field("proxyBypassList")
    guard let forwarder, server != nil || bypass != nil else { return .forward }
    if let bypass, !bypass.isNull, bypass.string != "", bypass.string != ContextProxy.noBypass {
      return .reject(command.refused("proxyBypassList must be empty or \(ContextProxy.noBypass)"))
    }
    guard let text = server?.string, let proxy = ContextProxy(text) else {
      return .reject(
        command.refused(
          "proxyServer must be one http://HOST:PORT or socks5://HOST:PORT, without credentials"))
    }
    let port: Int
    do {
      port = try forwarder(proxy.destination)
    } catch {
      return .reject(command.refused("the proxy cannot be used: \(error)"))
    }
    let changed = try command.setting("proxyServer", to: "\(proxy.scheme)://127.0.0.1:\(port)")
    return parseAndDecide(changed) { command throws(JSONError) in
      CommandDecision.rewrite(try command.setting("proxyBypassList", to: ContextProxy.noBypass))
    }
  }

  private func fileDecision(
    on command: Command, _ files: JSONNode?
  ) throws(JSONError) -> CommandDecision {
    let paths = files?.elements ?? []
    let areShared = paths.allSatisfy { node in
      node.string.flatMap { sharedDirectory?.contains($0) } ?? false
    }
    if areShared { return .forward }
    let location = sharedDirectory.map { "outside \($0.path)" } ?? "on the server"
    return .reject(command.refused("pages may not access files \(location)"))
  }

  /// Applies the rules to the command inside `Target.sendMessageToTarget`.
  private func wrapperDecision(
    on command: Command, _ message: String, depth: Int, failure: String?
  ) throws(JSONError) -> CommandDecision {
    guard depth < Self.maximumDepth else {
      return .reject(command.refused("nested more than \(Self.maximumDepth) deep"))
    }
    func wrapping(_ inner: [UInt8]) throws(JSONError) -> [UInt8] {
      try command.setting("message", to: String(decoding: inner, as: UTF8.self))
    }
    switch decision(on: Array(message.utf8), depth: depth + 1, failure: failure) {
    case .forward: return .forward
    case .endSession: return .endSession(reply: command.reply())
    case .rewrite(let inner): return .rewrite(try wrapping(inner))
    case .rejectInTarget(let inner): return .rejectInTarget(try wrapping(inner))
    case .reject(let rejection):
      guard let inner = placeholder(for: rejection) else {
        return .reject(command.refused(rejection.reason))
      }
      return .rejectInTarget(try wrapping(inner))
    }
  }

  /// Returns a harmless command whose reply becomes the error, or nil if too many are pending.
  ///
  /// Chromium then checks the recipient and wraps the reply exactly as it wraps its own errors.
  private func placeholder(for rejection: CommandError) -> [UInt8]? {
    guard let id = refusals.add(rejection) else { return nil }
    var writer = JSONWriter()
    writer.object { writer in
      writer.field("id", id)
      writer.field("method", "Browser.getVersion")
      if let session = rejection.session { writer.field("sessionId", session) }
    }
    return writer.bytes
  }
}
