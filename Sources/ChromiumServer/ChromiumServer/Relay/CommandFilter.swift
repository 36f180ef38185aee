import Core
import NIOCore
import WebSocket

/// Collects a client's WebSocket frames into DevTools commands, and applies ``CommandRules`` before
/// the browser gets any part of a command.
///
/// The large commands of a client share one memory budget (`--max-command-bytes`). A command that
/// does not fit is discarded as it arrives. Only that command fails.
struct CommandFilter {
  enum Step {
    /// Send these complete frames to the browser.
    case pass(ByteBuffer)
    /// Send this error to the client.
    case reply(CommandError)
    /// A nested command was refused: send this placeholder to the browser.
    case substitute(ByteBuffer)
    /// Send this reply to the client, then end the session.
    case endSession(reply: String)
  }

  /// Commands of up to this size do not count against the budget.
  static let smallCommandBytes = 1 << 20

  private let rules: CommandRules
  private let reservation: ByteBudget.Reservation
  private var frame: WebSocketFrameHeader?
  /// The current control frame, as received.
  private var control = ByteBuffer()
  /// The current command, unmasked.
  private var text: [UInt8] = []
  /// Set while the current command is being discarded.
  private var discarded: (envelope: CommandEnvelope, reason: String)?
  /// Whether the reservation covers a command that the browser has not read yet.
  private var isSending = false

  init(_ rules: CommandRules, budget: ByteBudget) {
    self.rules = rules
    reservation = budget.makeReservation()
  }

  /// Processes the next chunk of a frame.
  ///
  /// - Throws: The error with which the connection must be closed.
  mutating func take(_ chunk: WebSocketFrameScanner.Chunk) throws(WebSocketProtocolError) -> Step? {
    switch chunk {
    case .head(let head, let bytes):
      frame = head
      if head.opcode == .binary {
        throw WebSocketProtocolError(closeCode: 1003, description: "commands must be text messages")
      }
      if head.opcode.isControl { control = bytes } else { reserveBudget(for: head) }
      return nil
    case .payload(var bytes, let offset, let isLast):
      guard let frame else { return nil }
      if frame.opcode.isControl {
        control.writeBuffer(&bytes)
        return isLast ? .pass(control) : nil
      }
      frame.maskKey?.apply(to: &bytes, at: offset)
      if let envelope = discarded?.envelope {
        bytes.withUnsafeReadableBytes { envelope.scan($0) }
      } else {
        bytes.withUnsafeReadableBytes { text.append(contentsOf: $0) }
      }
      return isLast && frame.isFinal ? finish() : nil
    }
  }

  /// Releases the budget of the last command, once the browser has read it.
  mutating func browserDidRead() {
    if isSending { reservation.resize(to: 0) }
    isSending = false
  }

  private mutating func reserveBudget(for head: WebSocketFrameHeader) {
    let size = text.count + head.length
    guard discarded == nil, size > Self.smallCommandBytes else { return }
    isSending = false
    if reservation.resize(to: size) {
      if head.isFinal { text.reserveCapacity(size) }
      return
    }
    let envelope = CommandEnvelope()
    text.withUnsafeBytes { envelope.scan($0) }
    text = []
    reservation.resize(to: 0)
    let limit = reservation.budget.limit
    let subject = size > limit ? "the command is" : "this session's concurrent commands are"
    discarded = (envelope, "\(subject) larger than \(limit >> 20) MiB (--max-command-bytes)")
  }

  private mutating func finish() -> Step {
    var message = text
    text = []
    if let discarded { message = Array(discarded.envelope.routingJSON.utf8) }
    let decision = rules.decision(on: message, failure: discarded?.reason)
    discarded = nil
    let step: Step
    switch decision {
    case .forward: step = .pass(.textFrame(message, sentBy: .client))
    case .rewrite(let changed): step = .pass(.textFrame(changed, sentBy: .client))
    case .reject(let rejection): step = .reply(rejection)
    case .rejectInTarget(let changed): step = .substitute(.textFrame(changed, sentBy: .client))
    case .endSession(let reply): step = .endSession(reply: reply)
    }
    guard message.count > Self.smallCommandBytes else { return step }
    if case .pass(let frame) = step, frame.readableBytes > Self.smallCommandBytes {
      isSending = true
    } else {
      reservation.resize(to: 0)
    }
    return step
  }
}

extension ByteBuffer {
  /// Returns one frame that holds a whole text message.
  ///
  /// A client's frame gets a mask of zeros: there is no proxy between the server and the browser.
  static func textFrame(_ message: [UInt8], sentBy sender: WebSocketSide) -> ByteBuffer {
    var frame = ByteBufferAllocator().buffer(capacity: message.count + 14)
    WebSocketFrameHeader(
      opcode: .text, maskKey: sender == .client ? WebSocketMaskKey(0) : nil, length: message.count
    ).write(to: &frame)
    frame.writeBytes(message)
    return frame
  }
}
