import NIOCore
import Synchronization

/// Passes a ``RedisClient``'s commands from any thread to its connection on the event loop.
///
/// Callers enqueue under a short lock. The first one wakes the event loop, which sends all queued
/// commands in one batch. While commands are pending, one periodic check replaces a timer per
/// command.
final class CommandDispatcher: Sendable {
  private struct LoopState {
    var handler: RedisChannelHandler?
    var isCheckScheduled = false
  }

  /// The longest delay before an expired deadline is noticed.
  static let deadlineCheckInterval = TimeAmount.milliseconds(10)

  let eventLoop: any EventLoop
  private let address: String
  private let queue: Mutex<CommandQueue>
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

  /// The number of commands without a reply, sent or not.
  var pendingCount: Int { queue.withLock { $0.count } }

  /// Whether a wakeup of the event loop has been requested and has not run yet.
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

  /// Sends a command and discards its reply. On the event loop, it saves a write of its own by
  /// waiting for the next command, or else for the next check of the deadlines.
  func post(_ command: RESPCommand, deadline: NIODeadline) {
    let pending = PendingCommand(
      name: command.name, length: command.encodedLength, deadline: deadline, address: address)
    let waits = eventLoop.inEventLoop
    submit(QueuedCommand(command: command, pending: pending), isUrgent: !waits)
    if waits { scheduleDeadlineCheck() }
  }

  private func submit(_ command: QueuedCommand, isUrgent: Bool = true) {
    switch queue.withLock({ $0.admit(command, isUrgent: isUrgent) }) {
    case .queued: break
    case .wake: eventLoop.execute { self.handleWakeup() }
    case .refused(let kind, let message, let cause):
      command.pending.fail(kind, message, cause: cause)
    }
  }

  /// Closes the connection, after sending the posted commands that still wait for a batch.
  func close(_ channel: any Channel) {
    eventLoop.execute {
      self.loopState.value.handler?.flush()
      channel.close(promise: nil)
    }
  }

  /// Fails queued and new commands until a connection is ready.
  func refuse(_ error: RedisError) {
    for pending in queue.withLock({ $0.refuse(error) }) {
      pending.fail(.notConnected, "not sent, there is no connection", cause: error)
    }
  }

  /// Fails queued and new commands until the server responds again or another connection is ready.
  func markUnresponsive(_ error: RedisError) {
    for pending in queue.withLock({ $0.markUnresponsive(error) }) {
      pending.fail(.notConnected, "not sent, the server is unresponsive", cause: error)
    }
  }

  /// Fails queued and new commands permanently.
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
    holdCommands()
  }

  /// Keeps new commands for the next connection.
  func holdCommands() {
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
    loopState.value.handler?.flush()
    scheduleDeadlineCheck()
  }
}
