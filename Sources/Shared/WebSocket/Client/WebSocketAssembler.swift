import NIOCore

/// Makes messages of the bytes of one direction.
struct WebSocketAssembler: Sendable {
  enum Output: Hashable {
    case message(WebSocketMessage)
    case ping(ByteBuffer)
    case pong(ByteBuffer)
    case close(WebSocketClosure)
  }

  private var scanner: WebSocketFrameScanner
  private var frame = WebSocketFrameHead(opcode: .binary, length: 0)
  private var isText = false
  private var message = ByteBuffer()
  private var control = ByteBuffer()
  private var validator = UTF8Validator()

  init(sentBy sender: WebSocketSide, maximumMessageBytes: Int) {
    scanner = WebSocketFrameScanner(sentBy: sender, maximumMessageBytes: maximumMessageBytes)
  }

  /// Takes what it uses away from the front; nil when it needs more.
  mutating func next(_ bytes: inout ByteBuffer) throws(WebSocketFault) -> Output? {
    while let piece = try scanner.next(&bytes) {
      switch piece {
      case .head(let head, _): begin(head)
      case .payload(var part, let offset, let isLast):
        frame.maskKey?.apply(to: &part, at: offset)
        if frame.opcode.isControl {
          control.append(part)
          if isLast { return try takeControl() }
        } else {
          if isText, !validator.accept(part.readableBytesView) { throw .invalidText }
          message.append(part)
          if isLast, frame.isFinal { return .message(try takeMessage()) }
        }
      }
    }
    return nil
  }

  private mutating func begin(_ head: WebSocketFrameHead) {
    frame = head
    switch head.opcode {
    case .text, .binary:
      isText = head.opcode == .text
      validator = UTF8Validator()
    case .continuation: break
    case .close, .ping, .pong: return
    }
  }

  private mutating func takeMessage() throws(WebSocketFault) -> WebSocketMessage {
    if isText, !validator.isComplete { throw .invalidText }
    defer { message = ByteBuffer() }
    return isText ? .text(message) : .binary(message)
  }

  private mutating func takeControl() throws(WebSocketFault) -> Output {
    defer { control = ByteBuffer() }
    switch frame.opcode {
    case .ping: return .ping(control)
    case .pong: return .pong(control)
    default: return .close(try WebSocketClosure(payload: control))
    }
  }
}

extension ByteBuffer {
  /// Without a copy if it is the first.
  fileprivate mutating func append(_ part: ByteBuffer) {
    if readableBytes == 0 { self = part } else { writeImmutableBuffer(part) }
  }
}

extension WebSocketClosure {
  /// Longer reasons are cut: the payload of a control frame has 125 bytes.
  private static let maximumReasonBytes = 123

  init(payload: ByteBuffer) throws(WebSocketFault) {
    var payload = payload
    guard payload.readableBytes > 0 else {
      self.init(code: nil)
      return
    }
    guard let code: UInt16 = payload.readInteger(), Self.mayBeSent(code) else {
      throw .protocolError("the other side closes with a code that may not be sent")
    }
    guard let reason = String(validating: payload.readableBytesView, as: UTF8.self) else {
      throw .invalidText
    }
    self.init(code: code, reason: reason)
  }

  /// RFC 6455, section 7.4.
  private static func mayBeSent(_ code: UInt16) -> Bool {
    switch code {
    case 1000...1003, 1007...1014, 3000...4999: true
    default: false
    }
  }

  var payload: ByteBuffer {
    guard let code else { return ByteBuffer() }
    var payload = ByteBuffer(integer: code)
    var room = Self.maximumReasonBytes
    for character in reason {
      guard character.utf8.count <= room else { break }
      room -= character.utf8.count
      payload.writeString(String(character))
    }
    return payload
  }
}
