@testable import Coordination
import Core
import NIOCore
@testable import Redis

/// Stands in for `RedisClient` on the simulated network, with that client's timeouts: commands wait
/// while it connects, fail at once after a failed attempt, and share one connection until that
/// stalls.
// Confined to the scheduler's thread.
final class SimulatedRedisConnection: RedisConnection, @unchecked Sendable {
  // Confined to the scheduler's thread.
  private final class Command: @unchecked Sendable {
    let name: String
    let run: () -> RESPValue
    let result = Mailbox<Result<RESPValue, RedisError>>()
    var sentAt: Duration?

    init(_ name: String, run: @escaping () -> RESPValue) {
      self.name = name
      self.run = run
    }
  }

  /// The outage tracker needs instants. Only their distance from this one matters.
  private static let origin = ContinuousClock.now
  private static let popTimeout = Duration.seconds(3)

  private let configuration: RedisConfiguration
  private let client: SimulatedProcess
  private let server: RedisServer
  private let world: World
  private var connection: Connection?
  private var isRefusing = false
  private var unsent: [Command] = []
  private var inFlight: [Command] = []
  private var outages = Redis.OutageTracker()

  init(
    from client: SimulatedProcess, to server: RedisServer, followsFailovers: Bool, in world: World
  ) {
    var configuration = RedisConfiguration(address: RedisAddress(host: server.host.name))
    configuration.requirement = .originalPrimary()
    if followsFailovers { configuration.followFailovers() }
    self.configuration = configuration
    self.client = client
    self.server = server
    self.world = world
  }

  var address: RedisAddress { configuration.address }
  var requirement: ServerRequirement { configuration.requirement }
  private var instant: ContinuousClock.Instant { Self.origin + client.now }

  var recentOutage: Coordination.Outage? {
    outages.latest(at: instant).map { .init(duration: $0.duration, endedAgo: instant - $0.end) }
  }

  // MARK: Connecting

  func runUntilCancelled() async {
    var backoff = Backoff(configuration.reconnectDelays, jitter: 0.5...1)
    repeat {
      let attemptedAt = instant
      isRefusing = await !useConnection()
      outages.begin(at: isRefusing ? attemptedAt : instant)
      if isRefusing { failUnsent() } else { backoff.reset() }
    } while (try? await client.sleep(for: backoff.next())) != nil
    isRefusing = true
    failUnsent()
  }

  /// Connects, and returns when the connection has ended. Returns false if the handshake failed.
  private func useConnection() async -> Bool {
    let isHealthy = Mailbox<Bool>()
    let connection = Connection(from: client, to: server.host, on: world.network) {
      isHealthy.put(false)
    }
    defer { connection.close() }
    connection.request("HELLO") { $0.reply(to: "HELLO", outcome: "ok") { isHealthy.put(true) } }
    var timer = world.after(configuration.connectTimeout) { isHealthy.put(false) }
    defer { timer.cancel() }
    guard await isHealthy.take() == true else { return false }
    outages.end(at: instant)
    isRefusing = false
    self.connection = connection
    for command in exchange(&unsent, with: []) { send(command, on: connection) }
    repeat {
      timer.cancel()
      let oldest = inFlight.first?.sentAt ?? world.now
      if world.now - oldest >= configuration.stallTimeout { break }
      timer = world.after(oldest + configuration.stallTimeout - world.now) { isHealthy.put(true) }
    } while await isHealthy.take() == true
    self.connection = nil
    for command in exchange(&inFlight, with: []) { fail(command, .connectionClosed) }
    return true
  }

  private func failUnsent() {
    for command in exchange(&unsent, with: []) { fail(command, .notConnected) }
  }

  // MARK: Commands

  private static let scan = RedisScript(
    name: "scan", source: "return redis.call('SCAN', '0', 'MATCH', ARGV[1], 'TYPE', ARGV[2])")

  func send(_ command: RESPCommand, timeout: Duration) async throws(RedisError) -> RESPValue {
    precondition(command.name == "SCAN", "the model runs only scripts and SCAN, not \(command)")
    // Each argument is a line after that of its length.
    let words = String(buffer: command.encoded).split(separator: "\r\n").map(String.init)
    return try await evaluate(
      Self.scan, keys: [], arguments: [.string(words[8]), .string(words[16])], timeout: timeout)
  }

  func evaluate(
    _ script: RedisScript, keys: [String], arguments: [RESPArgument], timeout: Duration
  ) async throws(RedisError) -> RESPValue {
    let strings = arguments.map { argument in
      switch argument {
      case .string(let text): text
      case .bytes(let bytes): String(buffer: bytes)
      case .integer(let number): String(number)
      }
    }
    func command(includesSource: Bool) -> Command {
      Command(script.name) { [server] in
        server.evaluate(script, keys: keys, arguments: strings, includesSource: includesSource)
      }
    }
    let deadline = client.now + timeout
    let reply = try await perform(command(includesSource: false), deadline: deadline)
    guard reply.error != nil else { return reply }
    return try await perform(command(includesSource: true), deadline: deadline)
  }

  private func perform(_ command: Command, deadline: Duration) async throws(RedisError) -> RESPValue
  {
    if Task.isCancelled { throw error(.cancelled, command) }
    if isRefusing { throw error(.notConnected, command) }
    if client.now >= deadline { throw error(.timedOut, command) }
    if let connection { send(command, on: connection) } else { unsent.append(command) }
    let scheduler = world.scheduler
    // A paused process may still see a reply that arrived after the deadline.
    let timer = scheduler.at(microseconds: client.machine.schedulerMicroseconds(at: deadline)) {
      scheduler.submit(to: self.client) { self.fail(command, .timedOut) }
    }
    defer { timer.cancel() }
    if let result = await command.result.take() { return try result.get() }
    fail(command, .cancelled)
    throw error(.cancelled, command)
  }

  private func send(_ command: Command, on connection: Connection) {
    command.sentAt = world.now
    inFlight.append(command)
    connection.request(command.name) { [self] connection in
      let reply = command.run()
      // The first number of a reply is the script's verdict, unless it is a count.
      let verdict = (reply.array?.first ?? reply).integer.map { $0 > 2 ? "ok" : String($0) }
      connection.reply(to: command.name, outcome: verdict ?? reply.error ?? "ok") { [self] in
        inFlight.removeAll { $0 === command }
        command.result.put(.success(reply))
      }
    }
  }

  private func fail(_ command: Command, _ kind: RedisError.Kind) {
    unsent.removeAll { $0 === command }
    command.result.put(.failure(error(kind, command)))
  }

  private func error(_ kind: RedisError.Kind, _ command: Command) -> RedisError {
    let message = kind == .timedOut ? "no reply in time" : "not connected"
    return RedisError(kind, address: server.host.name, message, mayHaveRun: command.sentAt != nil)
  }

  func consume(list: String, _ body: @escaping @Sendable () -> Void) async {
    while !Task.isCancelled {
      let call = Call<Bool>("BLPOP", from: client, to: server.host, on: world.network) { [server] in
        server.pop(list, timeout: Self.popTimeout, $0)
      }
      do {
        if try await call.next(timeout: Self.popTimeout * 2) { body() }
      } catch {
        try? await client.sleep(for: .milliseconds(200))
      }
    }
  }
}
