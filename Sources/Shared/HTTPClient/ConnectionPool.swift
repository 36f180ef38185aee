import NIOCore

/// One event loop's HTTP connections to a server, and the exchanges (a request and its response)
/// that are waiting for one.
///
/// Idle connections are reused last in, first out, so that surplus ones reach their idle timeout.
final class ConnectionPool: Sendable {
  private struct Waiter {
    let exchange: ClientExchange
    let deadline: NIODeadline
    /// Set for a retry after the server closed an idle connection. It may be closing the others
    /// too.
    var needsNewConnection = false
  }

  private struct State {
    var connections: [ObjectIdentifier: ClientConnection] = [:]
    var idle: [ClientConnection] = []
    var openingCount = 0
    var waiting = CircularBuffer<Waiter>()
    var nextSweep: (at: NIODeadline, task: Scheduled<Void>)?
    var isShutDown = false
  }

  /// The least time between two checks of all deadlines. One such sweep replaces a timer for each
  /// request.
  private static let sweepInterval = TimeAmount.milliseconds(25)

  let eventLoop: any EventLoop
  /// The value of the `Host` header.
  let authority: String
  private let connector: HTTPConnector
  private let state: NIOLoopBoundBox<State>

  init(_ connector: HTTPConnector, on eventLoop: any EventLoop) {
    self.connector = connector
    self.eventLoop = eventLoop
    authority = connector.configuration.origin.authority
    state = NIOLoopBoundBox.makeBoxSendingValue(State(), eventLoop: eventLoop)
  }

  var configuration: HTTPUpstreamConfiguration { connector.configuration }

  // MARK: From any thread

  func submit(_ exchange: ClientExchange) {
    if eventLoop.inEventLoop { begin(exchange) } else { eventLoop.execute { self.begin(exchange) } }
  }

  func shutDown() {
    eventLoop.execute {
      self.state.value.isShutDown = true
      for connection in self.state.value.idle { connection.closeIfIdle() }
    }
  }

  func abort() {
    eventLoop.execute {
      self.state.value.isShutDown = true
      let waiting = self.state.value.waiting
      self.state.value.waiting.removeAll()
      for exchange in waiting.map(\.exchange) {
        exchange.fail(exchange.error(.shutDown, ClientConnection.shutDownMessage))
      }
      for connection in Array(self.state.value.connections.values) { connection.abort() }
    }
  }

  func connectionCount() async -> Int {
    (try? await eventLoop.submit { self.state.value.connections.count }.get()) ?? 0
  }

  // MARK: Requests

  private func begin(_ exchange: ClientExchange) {
    guard !state.value.isShutDown else {
      return exchange.fail(exchange.error(.shutDown, "was refused: the client was shut down"))
    }
    while !exchange.isFinished, let connection = state.value.idle.popLast() {
      if connection.start(exchange) { return }
      // The exchange may have just been cancelled, which leaves the connection available.
      if connection.isAvailable { state.value.idle.append(connection) }
    }
    if exchange.isFinished { return }
    guard state.value.waiting.count < configuration.maximumWaiting else {
      return exchange.fail(
        exchange.error(
          .busy,
          "was refused: \(configuration.maximumWaiting) requests are waiting for a connection"))
    }
    state.value.waiting.append(Waiter(exchange: exchange, deadline: waitDeadline(of: exchange)))
    openAsNeeded()
  }

  /// Retries an exchange on a new connection.
  func retry(_ exchange: ClientExchange) {
    state.value.waiting.prepend(
      Waiter(exchange: exchange, deadline: waitDeadline(of: exchange), needsNewConnection: true))
    openAsNeeded()
  }

  private func waitDeadline(of exchange: ClientExchange) -> NIODeadline {
    let deadline = eventLoop.now + TimeAmount(configuration.waitTimeout)
    return exchange.request.deadline.map { min($0, deadline) } ?? deadline
  }

  private func openAsNeeded() {
    while state.value.openingCount < state.value.waiting.count,
      state.value.connections.count + state.value.openingCount < configuration.maximumConnections
    {
      state.value.openingCount += 1
      connector.open(for: self)
    }
    // Only retries wait while connections are idle. Close one to make room for a new one.
    if state.value.openingCount < state.value.waiting.count, !state.value.idle.isEmpty {
      state.value.idle.removeFirst().closeIfIdle()
    }
    sweepSoon()
  }

  // MARK: Connections

  /// Starts to count a connection and to check its deadline.
  func add(_ connection: ClientConnection) {
    state.value.connections[ObjectIdentifier(connection)] = connection
  }

  /// Called when a new connection is ready.
  func opened(_ connection: ClientConnection) {
    state.value.openingCount -= 1
    release(connection)
  }

  /// Gives a connection to the next waiting request, or marks it idle.
  func release(_ connection: ClientConnection) {
    while let index = state.value.waiting.firstIndex(where: {
      !connection.isReused || !$0.needsNewConnection
    }) {
      let next = state.value.waiting.remove(at: index)
      if connection.start(next.exchange) { return }
      if !next.exchange.isFinished {
        // The connection is closing.
        return state.value.waiting.prepend(next)
      }
    }
    guard !state.value.isShutDown else { return connection.closeIfIdle() }
    connection.isReused = true
    state.value.idle.append(connection)
    if !state.value.waiting.isEmpty { openAsNeeded() }
  }

  func remove(_ connection: ClientConnection) {
    state.value.connections[ObjectIdentifier(connection)] = nil
    state.value.idle.removeAll { $0 === connection }
    // A distant timer would retain the pool.
    if state.value.connections.isEmpty { state.value.nextSweep.take()?.task.cancel() }
    if !state.value.waiting.isEmpty { openAsNeeded() }
  }

  /// Fails the longest-waiting request. The others keep waiting for further attempts.
  func connectFailed(_ error: any Error) {
    state.value.openingCount -= 1
    while let next = state.value.waiting.popFirst() {
      if next.exchange.isFinished { continue }
      // The error's `mayHaveBeenProcessed` can be true, if this was a retry.
      next.exchange.fail(next.exchange.error(.notConnected, "cannot connect", cause: error))
      break
    }
    openAsNeeded()
  }

  // MARK: Deadlines

  private func sweepSoon() { scheduleSweep(for: .distantPast) }

  /// Ensures that a sweep runs when `deadline` has passed.
  func scheduleSweep(for deadline: NIODeadline) {
    if let next = state.value.nextSweep?.at, next <= deadline { return }
    let time = max(deadline, eventLoop.now + Self.sweepInterval)
    if let next = state.value.nextSweep {
      if next.at <= time { return }
      next.task.cancel()
    }
    state.value.nextSweep = (time, eventLoop.scheduleTask(deadline: time) { self.sweep() })
  }

  private func sweep() {
    state.value.nextSweep = nil
    let now = eventLoop.now
    var expired: [ClientExchange] = []
    state.value.waiting.removeAll { waiter in
      if waiter.exchange.isFinished { return true }
      guard waiter.deadline <= now else { return false }
      expired.append(waiter.exchange)
      return true
    }
    for exchange in expired {
      exchange.fail(exchange.error(.busy, "timed out waiting for a connection"))
    }
    var missingConnections = state.value.waiting.count - state.value.openingCount
    for connection in state.value.connections.values {
      if let deadline = connection.deadline, deadline <= now {
        connection.expire()
      } else if missingConnections > 0, connection.hasStalledReader(at: now) {
        missingConnections -= 1
        connection.evict()
      }
    }
    // Only an exhausted pool has to look for stalled readers. If every client polled while it
    // connects, a slow server would raise the load on their machines.
    if state.value.waiting.count > state.value.openingCount { return sweepSoon() }
    let deadlines =
      state.value.waiting.map(\.deadline) + state.value.connections.values.compactMap(\.deadline)
    if let next = deadlines.min() { scheduleSweep(for: next) }
  }
}
