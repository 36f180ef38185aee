import NIOCore
import Synchronization

/// The way of commands from any thread to the connection of the moment, which lives on one event
/// loop.
///
/// Callers put commands into a queue under a short lock; the first one wakes the loop, which
/// then sends all that have come together. One sweep per 10 ms, and only while commands are
/// pending, stands in for a timer per command.
final class CommandDispatcher: Sendable {
  private struct LoopState {
    var handler: RedisChannelHandler?
    var isCheckScheduled = false
  }

  /// How late a deadline may be noticed.
  static let deadlineCheckInterval = TimeAmount.milliseconds(10)

  let eventLoop: any EventLoop
  private let address: String
  private let queue: Mutex<CommandQueue>
  /// Belongs to the event loop.
  private let loopState: NIOLoopBoundBox<LoopState>

  init(configuration: RedisConfiguration, eventLoop: any EventLoop) {
    self.eventLoop = eventLoop
    address = configuration.address.description
    queue = Mutex(
      CommandQueue(
        maximumCount: configuration.maximumPendingCommands,
        maximumLength: configuration.maximumPendingBytes))
    loopState = NIOLoopBoundBox.makeBoxSendingValue(LoopState(), eventLoop: eventLoop)
  }

  var phase: CommandQueue.Phase { queue.withLock { $0.phase } }

  /// Commands without a reply, sent and unsent.
  var pendingCount: Int { queue.withLock { $0.count } }

  /// Whether the event loop has been woken, or is about to be, and has not looked yet.
  var isWakeupPending: Bool { queue.withLock { $0.isWakeupPending } }

  // MARK: From any thread

  /// Sends a command and waits for its reply, the deadline or the task's cancellation.
  func perform(_ command: RESPCommand, deadline: NIODeadline) async -> PendingCommand.Reply {
    let pending = PendingCommand(
      name: command.name, length: command.encodedLength, deadline: deadline, address: address)
    return await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        if pending.wait(with: continuation) {
          submit(QueuedCommand(command: command, pending: pending))
        }
      }
    } onCancel: {
      pending.cancel()
    }
  }

  private func submit(_ command: QueuedCommand) {
    switch queue.withLock({ $0.admit(command) }) {
    case .queued: break
    case .wake: eventLoop.execute { self.handleWakeup() }
    case .refused(let kind, let message, let cause):
      command.pending.fail(kind, message, cause: cause)
    }
  }

  /// Commands fail from now on, and those that wait fail too.
  func refuse(_ error: RedisError) {
    for pending in queue.withLock({ $0.refuse(error) }) {
      pending.fail(.notConnected, "not sent, there is no connection", cause: error)
    }
  }

  /// Commands fail until the connection that is there, or another, is ready again.
  func markUnresponsive(_ error: RedisError) {
    for pending in queue.withLock({ $0.markUnresponsive(error) }) {
      pending.fail(.notConnected, "not sent, the server is silent", cause: error)
    }
  }

  /// Like ``refuse(_:)``, and no connection changes that any more.
  func end(_ error: RedisError) {
    for pending in queue.withLock({ $0.end(error) }) {
      pending.fail(.notConnected, "not sent, there is no connection", cause: error)
    }
  }

  // MARK: On the event loop

  private func handleWakeup() {
    queue.withLock { $0.clearWakeup() }
    loopState.value.handler?.flush()
    scheduleDeadlineCheck()
  }

  func connectionIsReady(_ handler: RedisChannelHandler) {
    loopState.value.handler = handler
    queue.withLock { $0.open() }
    handler.flush()
  }

  func connectionHasEnded(_ handler: RedisChannelHandler) {
    guard loopState.value.handler === handler else { return }
    loopState.value.handler = nil
    queue.withLock { queue in
      if case .ready = queue.phase { queue.markConnecting() }
    }
  }

  func take(into batch: inout [QueuedCommand], length: Int) {
    queue.withLock { $0.take(into: &batch, length: length) }
  }

  func release(count: Int, length: Int) {
    queue.withLock { $0.release(count: count, length: length) }
  }

  private func scheduleDeadlineCheck() {
    guard !loopState.value.isCheckScheduled, queue.withLock({ $0.count }) > 0 else { return }
    loopState.value.isCheckScheduled = true
    eventLoop.scheduleTask(in: Self.deadlineCheckInterval) { self.checkDeadlines() }
  }

  private func checkDeadlines() {
    loopState.value.isCheckScheduled = false
    let now = eventLoop.now
    for pending in queue.withLock({ $0.removeExpired(at: now) }) { pending.expire() }
    loopState.value.handler?.checkDeadlines(at: now)
    scheduleDeadlineCheck()
  }
}
