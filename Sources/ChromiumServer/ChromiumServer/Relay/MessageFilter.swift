import JSON
import WebSocket

/// Filters a browser's DevTools messages on their way to a client. It hides other clients' targets
/// (pages and workers), and rewrites the replies that are registered in ``PendingReplies``.
///
/// A session here is a DevTools session: an attachment to one target. A flat session's messages
/// carry a `sessionId`. Those of a non-flat session arrive inside a wrapper event,
/// `Target.receivedMessageFromTarget`, and are filtered at every depth.
struct MessageFilter {
  enum Outcome {
    case keep
    case replace([UInt8])
    case drop
    /// Drop the message and send these commands to the browser.
    case dropAndSend([String])
  }

  /// The largest message that can be read.
  static let maximumBytes = 64 << 20
  /// The number of bytes that ``mustRead(_:)`` needs of a longer message.
  static let prefixBytes = 4096

  private static var limits: JSONDocument.Limits { .init(bytes: maximumBytes) }
  private static let targetEvent = Array(#"{"method":"Target."#.utf8)
  /// These events need no subscription, so a foreign session can have them before it is detached.
  private static let inspectorEvent = Array(#"{"method":"Inspector."#.utf8)
  private static let reply = Array(#"{"id":"#.utf8)
  private static let wrapper = Array(
    #"{"method":"Target.receivedMessageFromTarget","params":{"sessionId":""#.utf8)
  private static let wrapperMessage = Array(#"","message":""#.utf8)

  let replies: PendingReplies
  /// What this client owns in a shared browser. Nil if it has a browser of its own.
  let view: ContextView?

  /// Whether every message can pass unread.
  var passesEverything: Bool { view == nil && replies.isEmpty }

  /// Returns whether a message that starts with `text` must be passed to ``read(_:)``.
  ///
  /// This relies on the order in which Chromium writes fields. A wrapper in another form is read.
  func mustRead(_ text: [UInt8]) -> Bool {
    var start = text.prefix(Self.prefixBytes)
    // Without backslashes, nested messages start like top-level ones.
    if start.starts(with: Self.wrapper) { start = start.filter { $0 != UInt8(ascii: "\\") }[...] }
    var depth = 0
    while start.starts(with: Self.wrapper) {
      let session = start.dropFirst(Self.wrapper.count).prefix { $0 != UInt8(ascii: "\"") }
      start = start[session.endIndex...]
      depth += 1
      guard start.starts(with: Self.wrapperMessage), depth <= CommandRules.maximumDepth,
        view?.isForeign(session: String(decoding: session, as: UTF8.self)) != true
      else { return true }
      start = start.dropFirst(Self.wrapperMessage.count)
    }
    if start.starts(with: Self.targetEvent) || start.starts(with: Self.inspectorEvent) {
      return view != nil
    }
    guard start.starts(with: Self.reply) else { return false }
    let digits = start.dropFirst(Self.reply.count).prefix {
      $0 == UInt8(ascii: "-") || ($0 >= UInt8(ascii: "0") && $0 <= UInt8(ascii: "9"))
    }
    guard let id = Int(String(decoding: digits, as: UTF8.self)) else { return true }
    return PendingReplies.reservedIDs.contains(id)
  }

  /// Decides what the client gets of a whole message.
  ///
  /// - Throws: The error with which the connection must be closed.
  func read(_ text: [UInt8]) throws(WebSocketProtocolError) -> Outcome {
    guard view?.isTooLarge != true else {
      throw WebSocketProtocolError(closeCode: 1011, description: "there are too many targets")
    }
    guard let root = try? JSONDocument(parsing: text, limits: Self.limits).root else {
      throw WebSocketProtocolError(
        closeCode: 1011, description: "a message about targets is not valid JSON")
    }
    let parentSession = (try? root.field("sessionId"))?.string
    if let id = (try? root.field("id"))?.integer {
      return readReply(id, root, text, onSession: parentSession)
    }
    guard let method = (try? root.field("method"))?.string,
      let parameters = try? root.field("params")
    else { return .drop }
    if method == "Target.receivedMessageFromTarget" {
      return try readWrapped(parameters, text, onSession: parentSession)
    }
    return readEvent(method, parameters, onSession: parentSession)
  }

  private func readReply(
    _ id: Int, _ root: JSONNode, _ text: [UInt8], onSession parentSession: String?
  ) -> Outcome {
    // In a shared browser, this is the reply to one of the server's own commands.
    guard let (purpose, client) = replies.take(id) else { return view == nil ? .keep : .drop }
    if case .refusal(let code, let reason) = purpose {
      let rejection = CommandError(id: client, session: parentSession, code: code, reason: reason)
      return .replace(Array(rejection.reply.utf8))
    }
    guard let client else { return .drop }
    do throws(JSONError) {
      let message = try filterResult(purpose, root, text) ?? text
      return .replace(try Command.renumbering(message, to: client, Self.limits))
    } catch {
      return .drop
    }
  }

  private func readWrapped(
    _ parameters: JSONNode, _ text: [UInt8], onSession parentSession: String?
  ) throws(WebSocketProtocolError) -> Outcome {
    guard let session = (try? parameters.field("sessionId"))?.string,
      view?.isForeign(session: session) != true,
      let node = try? parameters.field("message"), let string = node.string
    else { return .drop }
    let inner = Array(string.utf8)
    guard mustRead(inner) else { return .keep }
    switch try read(inner) {
    case .keep: return .keep
    case .drop: return .drop
    case .dropAndSend(let messages):
      return .dropAndSend(messages.map { send($0, to: session, on: parentSession) })
    case .replace(let changed):
      var writer = JSONWriter()
      writer.string(String(decoding: changed, as: UTF8.self))
      var message = text
      message.replaceSubrange(node.rawBytes.startIndex..<node.rawBytes.endIndex, with: writer.bytes)
      return .replace(message)
    }
  }

  /// - Parameter parentSession: The flat session on which the event arrived.
  private func readEvent(
    _ method: String, _ parameters: JSONNode, onSession parentSession: String?
  ) -> Outcome {
    guard let view else { return .keep }
    if let parentSession, view.isForeign(session: parentSession) { return .drop }
    let information = try? parameters.field("targetInfo")
    let session = (try? parameters.field("sessionId"))?.string
    let target =
      (try? information?.field("targetId"))?.string ?? (try? parameters.field("targetId"))?.string
    switch method {
    case "Target.targetCreated", "Target.targetInfoChanged", "Target.attachedToTarget":
      guard let target else { return .drop }
      // The client attached another session to the browser target, which has no owner.
      if let session, (try? information?.field("type"))?.string == "browser" {
        view.add(browserSession: session)
        return .keep
      }
      let context = (try? information?.field("browserContextId"))?.string
      if view.recordOwner(target: target, context: context) {
        if method == "Target.targetCreated" { view.announce(target: target) }
        return .keep
      }
      guard method == "Target.attachedToTarget", let session else { return .drop }
      view.addForeign(session: session)
      let detach = command("Target.detachFromTarget", ["sessionId": session], on: parentSession)
      guard (try? parameters.field("waitingForDebugger"))?.bool == true,
        !view.pausingConnections.includesOwner(of: context ?? "")
      else { return .dropAndSend([detach]) }
      // Detaching alone leaves a page from `window.open` paused, and its opener with it.
      return .dropAndSend([command("Runtime.runIfWaitingForDebugger", [:], on: session), detach])
    case "Target.detachedFromTarget":
      if let session, view.isForeign(session: session) {
        view.remove(session: session)
        return .drop
      }
      return .keep
    case "Target.targetDestroyed", "Target.targetCrashed":
      guard let target else { return .drop }
      let isAnnounced = view.isAnnounced(target: target)
      if method == "Target.targetDestroyed" { view.remove(target: target) }
      return isAnnounced ? .keep : .drop
    default: return .keep
    }
  }

  private func send(_ message: String, to session: String, on parent: String?) -> String {
    command("Target.sendMessageToTarget", ["sessionId": session, "message": message], on: parent)
  }

  /// Returns a command of the server's own. Its reply is dropped.
  private func command(
    _ method: String, _ parameters: [String: String], on session: String?
  ) -> String {
    let id = replies.newID()
    var writer = JSONWriter()
    writer.object { writer in
      writer.field("id", id)
      writer.field("method", method)
      writer.object("params") { writer in
        for (name, value) in parameters { writer.field(name, value) }
      }
      if let session { writer.field("sessionId", session) }
    }
    return writer.string
  }

  /// Records or filters the result of a command. Returns nil if the reply needs no change.
  private func filterResult(
    _ purpose: PendingReplies.Purpose, _ root: JSONNode, _ text: [UInt8]
  ) throws(JSONError) -> [UInt8]? {
    guard let view, let result = try root.field("result") else { return nil }
    switch purpose {
    case .refusal: return nil
    case .newContext:
      if let id = try result.field("browserContextId")?.string { view.add(context: id) }
      return nil
    case .disposedContext(let id):
      view.remove(context: id)
      return nil
    case .newTarget:
      if let id = try result.field("targetId")?.string { view.add(target: id) }
      return nil
    case .window:
      if let id = try result.field("windowId")?.integer { view.add(window: id) }
      return nil
    case .browserSession:
      if let id = try result.field("sessionId")?.string { view.add(browserSession: id) }
      return nil
    case .contexts:
      // The client's main browser context stands in for the default one, which is never listed.
      return try replacing(result.field("browserContextIds"), text) { node in
        guard let id = node.string else { return false }
        return view.owns(context: id) && id != view.main
      }
    case .targets:
      return try replacing(result.field("targetInfos"), text) { node in
        guard let id = (try? node.field("targetId"))?.string else { return false }
        return view.recordOwner(target: id, context: (try? node.field("browserContextId"))?.string)
      }
    }
  }

  /// Returns the message with the elements of a list filtered.
  private func replacing(
    _ list: JSONNode?, _ text: [UInt8], keeping isKept: (JSONNode) -> Bool
  ) -> [UInt8]? {
    guard let list else { return nil }
    var writer = JSONWriter()
    writer.beginArray()
    for element in list.elements where isKept(element) { writer.raw(element.rawBytes) }
    writer.endArray()
    var message = text
    message.replaceSubrange(list.rawBytes.startIndex..<list.rawBytes.endIndex, with: writer.bytes)
    return message
  }
}
