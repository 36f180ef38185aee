import NIOCore

/// A command that has not been sent yet.
struct QueuedCommand {
  let command: RESPCommand
  let pending: PendingCommand
}

/// The bounded queue of commands that a ``RedisClient`` has not sent yet. It does no I/O;
/// ``CommandDispatcher`` guards it with a lock.
struct CommandQueue {
  /// The connection state, which determines whether a new command is queued.
  ///
  /// - `connecting` → `ready` after a handshake, or → `refusing` after a failed attempt.
  /// - `ready` → `connecting` when the connection ends, or → `unresponsive` when replies stop.
  /// - `unresponsive` → `ready` when replies resume or on a new connection, or → `refusing`.
  /// - `refusing` → `ready` after a successful attempt, unless the client has stopped.
  enum Phase {
    /// Commands wait for the first connection, or for the replacement of a lost one.
    case connecting
    case ready
    /// Commands fail immediately with this cause.
    case refusing(RedisError)
    /// Commands fail immediately, although a connection may be open.
    case unresponsive(RedisError)
  }

  /// The result of adding a command.
  enum Admission {
    /// Queued; a wakeup is already pending, or the command needs none.
    case queued
    /// Queued; wake the event loop.
    case wake
    case refused(RedisError.Kind, String, cause: RedisError?)
  }

  private(set) var phase = Phase.connecting
  /// The number of commands admitted and not yet released, including sent ones.
  private(set) var count = 0
  /// The total size of those commands in bytes.
  private(set) var length = 0
  private var queued = CircularBuffer<QueuedCommand>(initialCapacity: 64)
  private(set) var isWakeupPending = false
  private var isStopped = false
  private let maximumCount: Int
  private let maximumLength: Int

  init(maximumCount: Int, maximumLength: Int) {
    self.maximumCount = maximumCount
    self.maximumLength = maximumLength
  }

  /// - Parameter isUrgent: If false, the command waits for the batch of a later one.
  mutating func admit(_ command: QueuedCommand, isUrgent: Bool = true) -> Admission {
    switch phase {
    case .connecting, .ready: break
    case .refusing(let error):
      return .refused(.notConnected, "not sent, there is no connection", cause: error)
    case .unresponsive(let error):
      return .refused(.notConnected, "not sent, the server is unresponsive", cause: error)
    }
    guard count < maximumCount, length + command.pending.length <= maximumLength else {
      return .refused(
        .tooManyPending,
        "not sent, \(count) commands of \(length) bytes are pending; the limits are "
          + "\(maximumCount) commands and \(maximumLength) bytes",
        cause: nil)
    }
    count += 1
    length += command.pending.length
    queued.append(command)
    if isWakeupPending || !isUrgent { return .queued }
    isWakeupPending = true
    return .wake
  }

  /// Records that the event loop has woken, so that the next command wakes it again.
  mutating func clearWakeup() {
    isWakeupPending = false
  }

  /// Moves the oldest commands to `batch` until they total at least `limit` bytes.
  mutating func take(into batch: inout [QueuedCommand], length limit: Int) {
    guard case .ready = phase else { return }
    var taken = 0
    while taken < limit, let command = queued.popFirst() {
      taken += command.pending.length
      batch.append(command)
    }
  }

  /// Releases the capacity of commands that have a reply or were dropped.
  mutating func release(count: Int, length: Int) {
    self.count -= count
    self.length -= length
  }

  /// Removes the unsent commands that are finished or past their deadline.
  mutating func removeExpired(at now: NIODeadline) -> [PendingCommand] {
    guard queued.contains(where: { $0.pending.deadline <= now || $0.pending.isFinished }) else {
      return []
    }
    var expired: [PendingCommand] = []
    var kept = CircularBuffer<QueuedCommand>(initialCapacity: queued.count)
    for command in queued {
      if command.pending.deadline <= now || command.pending.isFinished {
        expired.append(command.pending)
        release(count: 1, length: command.pending.length)
      } else {
        kept.append(command)
      }
    }
    queued = kept
    return expired
  }

  mutating func open() {
    guard !isStopped else { return }
    phase = .ready
  }

  mutating func markConnecting() {
    guard !isStopped else { return }
    phase = .connecting
  }

  /// Refuses commands from now on; returns those that were waiting.
  mutating func refuse(_ error: RedisError) -> [PendingCommand] {
    guard !isStopped else { return [] }
    phase = .refusing(error)
    return removeAll()
  }

  /// Refuses commands until ``open()``, unless there is no connection anyway; returns those that
  /// were waiting.
  mutating func markUnresponsive(_ error: RedisError) -> [PendingCommand] {
    guard case .ready = phase else { return [] }
    phase = .unresponsive(error)
    return removeAll()
  }

  private mutating func removeAll() -> [PendingCommand] {
    let waiting = queued.map(\.pending)
    queued.removeAll(keepingCapacity: true)
    for command in waiting { release(count: 1, length: command.length) }
    return waiting
  }

  /// Refuses commands permanently; returns those that were waiting.
  mutating func end(_ error: RedisError) -> [PendingCommand] {
    defer { isStopped = true }
    return refuse(error)
  }
}
