import NIOCore
import WebSocket

/// What comes from a client, on its way to the browser: each message is looked at before the browser
/// gets it.
///
/// Those up to ``longestKept`` wait until they are whole. Longer ones are passed on as they come, all
/// but the end of them: the browser does nothing before it has that.
struct CommandScreen {
  /// What is to be done, in this order.
  enum Step {
    /// For the browser.
    case pass(ByteBuffer)
    /// For the client.
    case answer(CommandRefusal)
    /// The client wants no more; first it gets this answer.
    case endSession(reply: String)
  }

  static let longestKept = 1 << 20

  private enum Message {
    case none
    /// All of it so far, as it came and unmasked.
    case kept(raw: ByteBuffer, text: [UInt8])
    /// The end of it so far, as it came.
    case long(MethodScanner, held: ByteBuffer)
  }

  private let rules: CommandRules
  private var message = Message.none
  private var frame: WebSocketFrameHead?

  init(_ rules: CommandRules) { self.rules = rules }

  /// Whether another message can be put in between what was passed on and what comes.
  var isBetweenMessages: Bool {
    if case .long = message { return false }
    return frame?.opcode.isControl != true
  }

  /// - Throws: what the connection is closed with.
  mutating func take(_ piece: WebSocketFrameScanner.Piece) throws(WebSocketFault) -> Step? {
    switch piece {
    case .head(let head, let bytes):
      frame = head
      if head.opcode.isControl { return .pass(released(before: bytes)) }
      if head.opcode == .binary {
        throw WebSocketFault(closeCode: 1003, description: "commands are text")
      }
      try hold(bytes)
      return nil
    case .payload(let bytes, let offset, let isLast):
      guard let frame else { return nil }
      if isLast { self.frame = nil }
      if frame.opcode.isControl { return .pass(bytes) }
      var text = bytes
      frame.maskKey?.apply(to: &text, at: offset)
      return try add(bytes, text, isEnd: isLast && frame.isFinal)
    }
  }

  /// A control frame stands behind all that came before it. What is held back of a long message then
  /// are whole frames, none of them the last one.
  private mutating func released(before bytes: ByteBuffer) -> ByteBuffer {
    guard case .long(let scanner, var held) = message else { return bytes }
    message = .long(scanner, held: ByteBuffer())
    held.writeImmutableBuffer(bytes)
    return held
  }

  private mutating func hold(_ bytes: ByteBuffer) throws(WebSocketFault) {
    switch message {
    case .none: message = .kept(raw: bytes, text: [])
    case .kept(var raw, let text):
      message = .none
      // Frames without a payload count too.
      guard raw.readableBytes <= 2 * Self.longestKept else {
        throw .tooLarge(Self.longestKept)
      }
      raw.writeImmutableBuffer(bytes)
      message = .kept(raw: raw, text: text)
    case .long(let scanner, var held):
      message = .none
      held.writeImmutableBuffer(bytes)
      message = .long(scanner, held: held)
    }
  }

  private mutating func add(
    _ bytes: ByteBuffer, _ plain: ByteBuffer, isEnd: Bool
  ) throws(WebSocketFault) -> Step? {
    // The message lets go of its bytes before more is added: two owners would mean a copy each time.
    switch message {
    case .none: return nil
    case .kept(var raw, var text):
      message = .none
      if text.count + plain.readableBytes > Self.longestKept {
        var scanner = MethodScanner()
        text.withUnsafeBytes { scanner.scan($0) }
        return try lengthen(scanner, raw, bytes, plain, isEnd: isEnd)
      }
      text += plain.readableBytesView
      raw.writeImmutableBuffer(bytes)
      if isEnd { return decide(raw, text) }
      message = .kept(raw: raw, text: text)
      return nil
    case .long(let scanner, let held):
      message = .none
      return try lengthen(scanner, held, bytes, plain, isEnd: isEnd)
    }
  }

  private func decide(_ raw: ByteBuffer, _ text: [UInt8]) -> Step {
    switch rules.verdict(on: text) {
    case .passes: return .pass(raw)
    case .isRefused(let refusal): return .answer(refusal)
    case .endsSession(let reply): return .endSession(reply: reply)
    case .becomes(let message):
      var frame = ByteBuffer()
      // Masks are for proxies on the way: there are none between here and the browser.
      WebSocketFrameHead(opcode: .text, maskKey: WebSocketMaskKey(0), length: message.count)
        .write(to: &frame)
      frame.writeBytes(message)
      return .pass(frame)
    }
  }

  /// - Parameter held: what has come before `bytes` and was not passed on.
  private mutating func lengthen(
    _ scanner: MethodScanner, _ held: ByteBuffer, _ bytes: ByteBuffer, _ plain: ByteBuffer,
    isEnd: Bool
  ) throws(WebSocketFault) -> Step? {
    var scanner = scanner
    plain.withUnsafeReadableBytes { scanner.scan($0) }
    guard isEnd else {
      message = .long(scanner, held: bytes)
      return .pass(held)
    }
    switch scanner.verdict {
    case .method(let method, let session) where !rules.mayBeLong(method, session: session):
      throw Self.policy("\(method) has to be shorter than \(Self.longestKept) bytes")
    case .doubtful:
      throw Self.policy("a command of more than \(Self.longestKept) bytes is not clear JSON")
    case .method, .none:
      var all = held
      all.writeImmutableBuffer(bytes)
      return .pass(all)
    }
  }

  private static func policy(_ description: String) -> WebSocketFault {
    WebSocketFault(closeCode: 1008, description: description)
  }
}
