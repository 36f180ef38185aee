import NIOCore
import Synchronization

/// A message on its way out, and the task that waits for that.
///
/// The connection, the deadline and the task's cancellation race for its end; the first wins.
/// Beginning to send takes part: what was given up is not sent.
final class OutgoingMessage: Sendable {
  typealias Outcome = Result<Void, WebSocketError>
  private typealias Continuation = CheckedContinuation<Outcome, Never>

  private struct State {
    var continuation: Continuation?
    var outcome: Outcome?
  }

  let message: WebSocketMessage
  private let state = Mutex(State())

  init(_ message: WebSocketMessage) { self.message = message }

  /// Whether nobody waits for it any more.
  var isOver: Bool { state.withLock { $0.outcome != nil } }

  func finish(_ outcome: Outcome) {
    let continuation = state.withLock { state -> Continuation? in
      guard state.outcome == nil else { return nil }
      state.outcome = outcome
      defer { state.continuation = nil }
      return state.continuation
    }
    continuation?.resume(returning: outcome)
  }

  /// Waits for the end of it.
  func outcome(onCancel: @escaping @Sendable () -> Void) async -> Outcome {
    await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let outcome = state.withLock { state in
          if state.outcome == nil { state.continuation = continuation }
          return state.outcome
        }
        if let outcome { continuation.resume(returning: outcome) }
      }
    } onCancel: {
      onCancel()
    }
  }
}

/// The rest of a frame of which a part was sent.
struct OutgoingFrame {
  private static let pieceBytes = 128 << 10

  private let maskKey = WebSocketMaskKey(.random(in: 0...UInt32.max))
  private var payload: ByteBuffer
  private var head: ByteBuffer?
  private var offset = 0

  init(_ opcode: WebSocketOpcode, _ payload: ByteBuffer) {
    self.payload = payload
    var head = ByteBuffer()
    WebSocketFrameHead(opcode: opcode, maskKey: maskKey, length: payload.readableBytes)
      .write(to: &head)
    self.head = head
  }

  var isEmpty: Bool { head == nil && payload.readableBytes == 0 }

  /// So much as can be sent at once; masked copies are made of no more than that.
  mutating func next() -> ByteBuffer {
    var piece = head ?? ByteBuffer()
    head = nil
    var part =
      payload.readSlice(length: min(payload.readableBytes, Self.pieceBytes)) ?? ByteBuffer()
    maskKey.apply(to: &part, at: offset)
    offset += part.readableBytes
    if piece.readableBytes == 0 { return part }
    piece.writeImmutableBuffer(part)
    return piece
  }
}
