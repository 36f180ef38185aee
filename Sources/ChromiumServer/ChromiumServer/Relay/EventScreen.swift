import JSON
import NIOCore
import WebSocket

/// What comes from a browser that is shared, on its way to a client: nothing of other clients.
///
/// Only messages that could tell of targets are kept and read; all others pass as they come.
struct EventScreen {
  enum Step {
    /// For the client.
    case pass(ByteBuffer)
    /// For the browser.
    case command(String)
  }

  private enum Message {
    case none
    /// Nothing that has to be read.
    case passing
    case kept(raw: ByteBuffer, text: [UInt8])
  }

  private static let longestKept = 64 << 20
  private static var limits: JSONDocument.Limits { .init(bytes: longestKept) }
  /// As much of a message as tells whether it has to be read.
  private static let telling = 32
  private static let aboutTargets = Array(#"{"method":"Target."#.utf8)
  private static let reply = Array(#"{"id":"#.utf8)

  private let view: ContextView
  private var message = Message.none
  private var frame: WebSocketFrameHead?

  init(_ rules: ContextRules) { view = rules.view }

  /// - Throws: what the connection is closed with.
  mutating func take(_ piece: WebSocketFrameScanner.Piece) throws(WebSocketFault) -> [Step] {
    switch piece {
    case .head(let head, let bytes):
      frame = head
      if head.opcode.isControl { return [.pass(bytes)] }
      switch message {
      case .passing: return [.pass(bytes)]
      case .none: message = .kept(raw: bytes, text: [])
      case .kept(var raw, let text):
        message = .none
        raw.writeImmutableBuffer(bytes)
        message = .kept(raw: raw, text: text)
      }
      return []
    case .payload(let bytes, _, let isLast):
      guard let frame else { return [] }
      if isLast { self.frame = nil }
      if frame.opcode.isControl { return [.pass(bytes)] }
      return try add(bytes, isEnd: isLast && frame.isFinal)
    }
  }

  private mutating func add(
    _ bytes: ByteBuffer, isEnd: Bool
  ) throws(WebSocketFault) -> [Step] {
    guard case .kept(var raw, var text) = message else {
      if isEnd { message = .none }
      return [.pass(bytes)]
    }
    message = .none
    raw.writeImmutableBuffer(bytes)
    text += bytes.readableBytesView
    if (isEnd || text.count >= Self.telling), !hasToBeRead(text) {
      if !isEnd { message = .passing }
      return [.pass(raw)]
    }
    guard text.count <= Self.longestKept else {
      throw WebSocketFault(closeCode: 1011, description: "a list of targets is too long")
    }
    guard isEnd else {
      message = .kept(raw: raw, text: text)
      return []
    }
    guard !view.isTooLarge else {
      throw WebSocketFault(closeCode: 1011, description: "there are too many targets")
    }
    return try read(text, raw)
  }

  private func hasToBeRead(_ text: [UInt8]) -> Bool {
    if text.starts(with: Self.aboutTargets) { return true }
    guard text.starts(with: Self.reply) else { return false }
    let digits = text.dropFirst(Self.reply.count).prefix {
      $0 == UInt8(ascii: "-") || ($0 >= UInt8(ascii: "0") && $0 <= UInt8(ascii: "9"))
    }
    guard let id = Int(String(decoding: digits, as: UTF8.self)) else { return true }
    return ContextView.ownIDs.contains(id)
  }

  /// What becomes of a message; one that cannot be read is not passed on, and nobody would know why.
  private func read(_ text: [UInt8], _ raw: ByteBuffer) throws(WebSocketFault) -> [Step] {
    guard let root = try? JSONDocument(parsing: text, limits: Self.limits).root else {
      throw WebSocketFault(closeCode: 1011, description: "what it says of targets is unreadable")
    }
    if let id = (try? root.field("id"))?.integer {
      // One of this server's own, or one that is not waited for any more.
      guard let (question, client) = view.answered(id) else { return [] }
      do throws(JSONError) {
        let message = try answer(question, root, text) ?? text
        return [.pass(Self.frame(try Command.renumbering(message, to: client, Self.limits)))]
      } catch {
        return []
      }
    }
    guard let method = (try? root.field("method"))?.string,
      let parameters = try? root.field("params")
    else { return [] }
    return readEvent(method, parameters, onSession: (try? root.field("sessionId"))?.string, raw)
  }

  /// - Parameter listener: the session that the browser tells it to.
  private func readEvent(
    _ method: String, _ parameters: JSONNode, onSession listener: String?, _ raw: ByteBuffer
  ) -> [Step] {
    let information = try? parameters.field("targetInfo")
    let session = (try? parameters.field("sessionId"))?.string
    let target =
      (try? information?.field("targetId"))?.string ?? (try? parameters.field("targetId"))?.string
    switch method {
    case "Target.targetCreated", "Target.targetInfoChanged", "Target.attachedToTarget":
      guard let target else { return [] }
      // The browser itself is nobody's: the client has asked for another session of it.
      if let session, (try? information?.field("type"))?.string == "browser" {
        view.add(browserSession: session)
        return [.pass(raw)]
      }
      let context = (try? information?.field("browserContextId"))?.string
      if view.note(target: target, context: context) { return [.pass(raw)] }
      guard method == "Target.attachedToTarget", let session else { return [] }
      view.noteForeign(session: session)
      return [.command(detaching(session, from: listener))]
    case "Target.detachedFromTarget":
      if let session, view.isForeign(session: session) {
        view.remove(session: session)
        return []
      }
      return [.pass(raw)]
    case "Target.targetDestroyed", "Target.targetCrashed":
      guard let target, !view.isForeign(target: target) else {
        if let target, method == "Target.targetDestroyed" { view.remove(target: target) }
        return []
      }
      if method == "Target.targetDestroyed" { view.remove(target: target) }
      return [.pass(raw)]
    default: return [.pass(raw)]
    }
  }

  /// Another client's page waits for whoever is attached to it.
  private func detaching(_ session: String, from parent: String?) -> String {
    let id = view.newID()
    var writer = JSONWriter()
    writer.object { writer in
      writer.field("id", id)
      writer.field("method", "Target.detachFromTarget")
      writer.object("params") { $0.field("sessionId", session) }
      if let parent { writer.field("sessionId", parent) }
    }
    return writer.string
  }

  /// The result of a command, as the client may see it; nil: as it is.
  private func answer(
    _ question: ContextView.Question, _ root: JSONNode, _ text: [UInt8]
  ) throws(JSONError) -> [UInt8]? {
    guard let result = try root.field("result") else { return nil }
    switch question {
    case .newContext:
      if let id = try result.field("browserContextId")?.string { view.add(context: id) }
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
      // The main one stands in for the default one, which is on no such list.
      return try replacing(result.field("browserContextIds"), text) { node in
        guard let id = node.string else { return false }
        return view.owns(context: id) && id != view.main
      }
    case .targets:
      return try replacing(result.field("targetInfos"), text) { node in
        guard let id = (try? node.field("targetId"))?.string else { return false }
        return view.note(target: id, context: (try? node.field("browserContextId"))?.string)
      }
    }
  }

  /// The message with some elements of a list left out.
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

  private static func frame(_ message: [UInt8]) -> ByteBuffer {
    var frame = ByteBuffer()
    WebSocketFrameHead(opcode: .text, length: message.count).write(to: &frame)
    frame.writeBytes(message)
    return frame
  }
}
