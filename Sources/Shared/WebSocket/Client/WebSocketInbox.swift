import NIOCore
import Synchronization

/// Buffers received WebSocket messages between the event loop and the tasks that receive them.
final class WebSocketInbox: Sendable {
  /// A nil message means that the connection closed normally.
  typealias Item = Result<WebSocketMessage?, WebSocketError>
  private typealias Continuation = CheckedContinuation<Item, Never>

  private struct State {
    var messages = CircularBuffer<WebSocketMessage>()
    var bytes = 0
    var waiters = CircularBuffer<(id: UInt64, continuation: Continuation)>()
    var lastID: UInt64 = 0
    /// Whether the connection has stopped reading because the buffer is full.
    var isPaused = false
    var end: Result<Void, WebSocketError>?
    var closeStatus: WebSocketCloseStatus?
    var resume: (@Sendable () -> Void)?
  }

  private let maximumBytes: Int
  private let maximumMessages: Int
  private let state = Mutex(State())

  init(_ configuration: WebSocketConfiguration) {
    maximumBytes = configuration.receiveBufferBytes
    maximumMessages = configuration.receiveBufferMessages
  }

  /// The code and reason of the peer's close frame.
  var closeStatus: WebSocketCloseStatus? { state.withLock { $0.closeStatus } }

  // MARK: Producing

  /// Sets the action that resumes reading. It may run on any thread.
  func onResume(_ action: @escaping @Sendable () -> Void) {
    state.withLock { $0.resume = action }
  }

  func put(_ message: WebSocketMessage) {
    let waiter = state.withLock { state -> Continuation? in
      guard state.end == nil else { return nil }
      if let waiter = state.waiters.popFirst() { return waiter.continuation }
      state.messages.append(message)
      state.bytes += message.bytes.readableBytes
      return nil
    }
    waiter?.resume(returning: .success(message))
  }

  /// Whether the connection should keep reading. If not, the resume action runs once there is
  /// space.
  func wantsMore() -> Bool {
    state.withLock { state in
      state.isPaused = isFull(state)
      return !state.isPaused
    }
  }

  private func isFull(_ state: borrowing State) -> Bool {
    state.bytes >= maximumBytes || state.messages.count >= maximumMessages
  }

  /// Ends the stream. Buffered messages can still be taken.
  func end(_ end: Result<Void, WebSocketError>, closeStatus: WebSocketCloseStatus? = nil) {
    let waiters = state.withLock { state -> CircularBuffer<(UInt64, Continuation)> in
      state.resume = nil
      guard state.end == nil else { return [] }
      state.end = end
      state.closeStatus = closeStatus
      defer { state.waiters.removeAll() }
      return CircularBuffer(state.waiters.map { ($0.id, $0.continuation) })
    }
    for (_, continuation) in waiters { continuation.resume(returning: end.map { nil }) }
  }

  // MARK: Consuming

  func take(address: String) async -> Item {
    let id = state.withLock { state in
      state.lastID += 1
      return state.lastID
    }
    return await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let (item, resume) = state.withLock { state -> (Item?, (@Sendable () -> Void)?) in
          if Task.isCancelled { return (.failure(Self.cancelled(address)), nil) }
          if let message = state.messages.popFirst() {
            state.bytes -= message.bytes.readableBytes
            let hasSpace = state.isPaused && !isFull(state)
            if hasSpace { state.isPaused = false }
            return (.success(message), hasSpace ? state.resume : nil)
          }
          if let end = state.end { return (end.map { nil }, nil) }
          state.waiters.append((id, continuation))
          return (nil, nil)
        }
        resume?()
        if let item { continuation.resume(returning: item) }
      }
    } onCancel: {
      let waiter = state.withLock { state -> Continuation? in
        guard let index = state.waiters.firstIndex(where: { $0.id == id }) else {
          return nil
        }
        return state.waiters.remove(at: index).continuation
      }
      waiter?.resume(returning: .failure(Self.cancelled(address)))
    }
  }

  private static func cancelled(_ address: String) -> WebSocketError {
    WebSocketError(.cancelled, address: address, "cancelled while waiting for a message")
  }
}
