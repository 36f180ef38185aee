import NIOCore

/// The connections of one event loop to the server, and the requests that wait for one.
///
/// The last one used is used next, so that those that a quiet time does not need grow old and close.
final class ConnectionPool: Sendable {
  private struct Waiter {
    let exchange: ClientExchange
    let deadline: NIODeadline
    /// It has met a connection that was closing: another one might, too.
    var needsNewConnection = false
  }

  private struct State {
    var connections: [ObjectIdentifier: ClientConnection] = [:]
    var idle: [ClientConnection] = []
    var opening = 0
    var waiting = CircularBuffer<Waiter>()
    var nextSweep: (at: NIODeadline, task: Scheduled<Void>)?
    var isShutDown = false
  }

  private static let sweepInterval = TimeAmount.milliseconds(25)
  private static let idleSweepInterval = TimeAmount.seconds(1)

  let eventLoop: any EventLoop
  private let connector: HTTPConnector
  private let state: NIOLoopBoundBox<State>

  init(_ connector: HTTPConnector, on eventLoop: any EventLoop) {
    self.connector = connector
    self.eventLoop = eventLoop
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
      return exchange.fail(exchange.error(.shutDown, "came after this client was closed"))
    }
    while !exchange.isFinished, let connection = state.value.idle.popLast() {
      if connection.start(exchange) { return sweepSoon() }
      // The exchange may have been given up just now, which leaves the connection free.
      if connection.isAvailable { state.value.idle.append(connection) }
    }
    if exchange.isFinished { return }
    guard state.value.waiting.count < configuration.maximumWaiting else {
      return exchange.fail(
        exchange.error(
          .busy, "was refused: \(configuration.maximumWaiting) others wait for a connection"))
    }
    state.value.waiting.append(Waiter(exchange: exchange, deadline: waitDeadline(of: exchange)))
    openAsNeeded()
  }

  /// Sends an exchange once more whose connection closed before an answer: on a new one.
  func restart(_ exchange: ClientExchange) {
    state.value.waiting.prepend(
      Waiter(exchange: exchange, deadline: waitDeadline(of: exchange), needsNewConnection: true))
    openAsNeeded()
  }

  private func waitDeadline(of exchange: ClientExchange) -> NIODeadline {
    let deadline = eventLoop.now + TimeAmount(configuration.waitTimeout)
    return exchange.request.deadline.map { min($0, deadline) } ?? deadline
  }

  private func openAsNeeded() {
    while state.value.opening < state.value.waiting.count,
      state.value.connections.count + state.value.opening < configuration.maximumConnections
    {
      state.value.opening += 1
      connector.open(for: self)
    }
    // What is free while somebody waits is not new enough: it makes room.
    if state.value.opening < state.value.waiting.count, !state.value.idle.isEmpty {
      state.value.idle.removeFirst().closeIfIdle()
    }
    sweepSoon()
  }

  // MARK: Connections

  /// From here on the lane counts it, and looks at its deadline.
  func add(_ connection: ClientConnection) {
    state.value.connections[ObjectIdentifier(connection)] = connection
  }

  /// A connection is ready for its first request.
  func opened(_ connection: ClientConnection) {
    state.value.opening -= 1
    release(connection)
  }

  /// A connection is ready for a request.
  func release(_ connection: ClientConnection) {
    while let index = state.value.waiting.firstIndex(where: { !connection.isUsed || !$0.needsNewConnection })
    {
      let next = state.value.waiting.remove(at: index)
      if connection.start(next.exchange) { return }
      if !next.exchange.isFinished {
        // It closes just now.
        return state.value.waiting.prepend(next)
      }
    }
    guard !state.value.isShutDown else { return connection.closeIfIdle() }
    connection.isUsed = true
    state.value.idle.append(connection)
    if !state.value.waiting.isEmpty { openAsNeeded() }
  }

  func remove(_ connection: ClientConnection) {
    state.value.connections[ObjectIdentifier(connection)] = nil
    state.value.idle.removeAll { $0 === connection }
    if !state.value.waiting.isEmpty { openAsNeeded() }
  }

  /// One attempt failed: so does the request that has waited longest, and the others try on.
  func connectFailed(_ error: any Error) {
    state.value.opening -= 1
    while let next = state.value.waiting.popFirst() {
      if next.exchange.isFinished { continue }
      // It may have been on another connection before, which ended without an answer.
      next.exchange.fail(next.exchange.error(.notConnected, "cannot connect", cause: error))
      break
    }
    openAsNeeded()
  }

  // MARK: Deadlines

  private func sweepSoon() { scheduleSweep(in: Self.sweepInterval) }

  private func scheduleSweep(in delay: TimeAmount) {
    let time = eventLoop.now + delay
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
    state.value.waiting.removeAll { entry in
      if entry.exchange.isFinished { return true }
      guard entry.deadline <= now else { return false }
      expired.append(entry.exchange)
      return true
    }
    for exchange in expired {
      exchange.fail(exchange.error(.busy, "waited too long for a connection"))
    }
    var needed = state.value.waiting.count - state.value.opening
    for connection in state.value.connections.values {
      if let deadline = connection.deadline, deadline <= now {
        connection.expire()
      } else if needed > 0, connection.isPaused(at: now) {
        needed -= 1
        connection.evict()
      }
    }
    let isBusy =
      state.value.idle.count < state.value.connections.count || !state.value.waiting.isEmpty
    if isBusy {
      sweepSoon()
    } else if !state.value.connections.isEmpty {
      scheduleSweep(in: Self.idleSweepInterval)
    }
  }
}
