import Core
package import Logging
package import NIOCore
import ServiceLifecycle
import Synchronization

/// A client that pipelines the commands of all callers over one connection, and reconnects as
/// needed.
///
/// Do not send commands that change the connection's mode (`SUBSCRIBE`, `MONITOR`, `RESET`, `QUIT`,
/// `CLIENT REPLY`) or block it. For `BLPOP`, use `consume(list:_:)`.
///
/// A command that times out or is cancelled is dropped if it has not been sent. Otherwise the
/// server still runs it, its late reply is discarded, and the connection stays in use. Commands run
/// in order, so an unlock sent after a timed-out lock command still runs after it.
package final class RedisClient: Service, Sendable {
  /// The state of the connection.
  package enum Status: Sendable {
    /// No attempt has failed since the last connection; commands wait for the next one.
    case connecting
    case connected
    /// Commands fail immediately, because the last attempt failed or the server is unresponsive.
    case failing(RedisError)
  }

  /// The most recent period in which the server was unreachable or loading its data, or nil.
  ///
  /// Outages in quick succession count as one, with their durations added. An ongoing outage is
  /// reported as ending now, because a command sent during it may arrive right after it.
  package var lastOutage: Outage? { outages.withLock { $0.latest(at: .now) } }

  /// A period in which the server was unavailable.
  package struct Outage: Sendable, Hashable {
    package let duration: Duration
    package let end: ContinuousClock.Instant
  }

  package let address: RedisAddress
  private let outages = Mutex(OutageTracker())
  private let configuration: RedisConfiguration
  private let dispatcher: CommandDispatcher
  private let logger: Logger

  /// Creates a client. It connects when ``run()`` is called.
  package init(
    configuration: RedisConfiguration, eventLoopGroup: any EventLoopGroup, logger: Logger
  ) {
    address = configuration.address
    self.configuration = configuration
    dispatcher = CommandDispatcher(configuration: configuration, eventLoop: eventLoopGroup.next())
    var logger = logger
    logger[metadataKey: "redis"] = "\(configuration.address)"
    self.logger = logger
  }

  /// Which servers the client accepts.
  package var requirement: ServerRequirement { configuration.requirement }

  package var status: Status {
    switch dispatcher.phase {
    case .connecting: .connecting
    case .ready: .connected
    case .refusing(let error), .unresponsive(let error): .failing(error)
    }
  }

  /// Sends a command and returns its reply.
  ///
  /// The command waits while the client connects or replaces a lost connection. After a failed
  /// attempt, commands fail immediately until a connection succeeds. They also do so while the
  /// server is unresponsive; see `RedisConfiguration.unresponsiveTimeout`.
  ///
  /// - Throws: ``RedisError/Kind/server(code:)`` for an error reply. Errors nested in arrays are
  ///   returned as values.
  package func send(
    _ command: RESPCommand, timeout: Duration
  ) async throws(RedisError) -> RESPValue {
    try await send(command, deadline: deadline(after: timeout))
  }

  /// Sends a command whose reply and failure do not matter, without waiting. It can be delayed by
  /// 10 ms, but is sent before any later command.
  package func post(_ command: RESPCommand, timeout: Duration) {
    dispatcher.post(command, deadline: deadline(after: timeout))
  }

  /// Runs a script with `EVALSHA`, and with `EVAL` if the server has not cached it. The timeout
  /// covers both attempts.
  package func evaluate(
    _ script: RedisScript, keys: [String], arguments: [RESPArgument] = [], timeout: Duration
  ) async throws(RedisError) -> RESPValue {
    let deadline = deadline(after: timeout)
    do throws(RedisError) {
      return try await send(
        script.evalSHACommand(keys: keys, arguments: arguments), deadline: deadline)
    } catch  where error.kind == .server(code: "NOSCRIPT") {
      return try await send(
        script.evalCommand(keys: keys, arguments: arguments), deadline: deadline)
    }
  }

  private func deadline(after timeout: Duration) -> NIODeadline {
    dispatcher.eventLoop.now + TimeAmount(timeout)
  }

  private func send(
    _ command: RESPCommand, deadline: NIODeadline
  ) async throws(RedisError) -> RESPValue {
    let value = try await dispatcher.perform(command, deadline: deadline).get()
    recordReply(isLoading: value.errorCode == "LOADING")
    guard let text = value.error else { return value }
    throw RedisError(
      .server(code: value.errorCode ?? "ERR"), address: address.description,
      "\(command.name): \(text.prefix(300))", mayHaveRun: true)
  }

  private func recordReply(isLoading: Bool) {
    outages.withLock { outages in
      // Read the clock only if the state changes.
      if isLoading {
        outages.begin(at: .now)
      } else if outages.isUnavailable {
        outages.end(at: .now)
      }
    }
  }

  // MARK: Connecting

  /// Keeps the client connected until cancellation or graceful shutdown. Afterwards all commands
  /// fail. Call it once.
  package func run() async throws {
    await cancelWhenGracefulShutdown { await self.runUntilCancelled() }
  }

  /// Like ``run()``, but ignores graceful shutdown, for an owner that sends commands while it
  /// stops.
  package func runUntilCancelled() async {
    await reconnectLoop()
    dispatcher.end(
      RedisError(.notConnected, address: address.description, "the client has stopped"))
    logger.debug("Redis client stopped")
  }

  private func reconnectLoop() async {
    var connector = RedisConnector(configuration: configuration, dispatcher: dispatcher)
    var backoff = Backoff(configuration.reconnectDelays, jitter: 0.5...1)
    while !Task.isCancelled {
      let attemptedAt = ContinuousClock.now
      do throws(RedisError) {
        let session = try await connector.connect()
        logger.info(
          "Connected to Redis", metadata: ["redis.protocol": "\(session.version.rawValue)"])
        let connectedAt = ContinuousClock.now
        outages.withLock { $0.end(at: connectedAt) }
        let end = await waitForEnd(of: session)
        outages.withLock { $0.begin(at: .now) }
        if Task.isCancelled { return }
        connector.learn(from: end.reason)
        logger.warning("Lost the connection to Redis", metadata: ["reason": "\(end.reason)"])
        // A connection that closed early without any reply counts as a failed attempt.
        let connectedDuration = connectedAt.duration(to: .now)
        if end.replyCount > 0 || connectedDuration >= configuration.reconnectDelays.upperBound {
          backoff.reset()
        } else {
          dispatcher.refuse(end.reason)
        }
      } catch {
        if Task.isCancelled { return }
        outages.withLock { $0.begin(at: attemptedAt) }
        connector.learn(from: error)
        report(error)
        dispatcher.refuse(error)
      }
      // This throws only on cancellation, which the loop checks.
      try? await Task.sleep(for: backoff.next())
    }
  }

  private func waitForEnd(of session: RedisSession) async -> RedisSession.End {
    await withTaskCancellationHandler {
      do {
        return try await session.closed.get()
      } catch {
        let reason = ConnectionErrors.describe(error, address: address)
        return RedisSession.End(reason: reason, replyCount: 0)
      }
    } onCancel: {
      dispatcher.close(session.channel)
    }
  }

  /// Logs the first of consecutive failures of one kind as a warning, and the rest at debug level.
  private func report(_ error: RedisError) {
    if case .refusing(let previous) = dispatcher.phase, previous.kind == error.kind {
      logger.debug("Cannot connect to Redis", metadata: ["reason": "\(error)"])
    } else {
      logger.warning("Cannot connect to Redis", metadata: ["reason": "\(error)"])
    }
  }

  /// The timeout of one `BLPOP`, in seconds.
  private static let popTimeout = 3

  /// Pops the elements of a list and calls `body` for each, until the task is cancelled.
  ///
  /// It uses a separate connection, because `BLPOP` blocks. Elements pushed while that connection
  /// is down stay in the list. After an error reply it retries every few seconds.
  package func consume(list: String, _ body: @escaping @Sendable () -> Void) async {
    var configuration = configuration
    configuration.unresponsiveTimeout = nil
    configuration.stallTimeout += .seconds(Self.popTimeout)
    let listener = RedisClient(
      configuration: configuration, eventLoopGroup: dispatcher.eventLoop, logger: logger)
    await withDiscardingTaskGroup { group in
      group.addTask { await listener.runUntilCancelled() }
      while !Task.isCancelled {
        do throws(RedisError) {
          let reply = try await listener.send(
            RESPCommand("BLPOP", .string(list), .integer(Int64(Self.popTimeout))),
            timeout: .seconds(2 * Self.popTimeout))
          if reply.array != nil { body() }
        } catch {
          let isRefused = if case .server = error.kind { true } else { false }
          try? await Task.sleep(for: isRefused ? .seconds(Self.popTimeout) : .milliseconds(200))
        }
      }
      group.cancelAll()
    }
  }
}
