/// One request on a connection of its own, and its replies.
// Confined to the scheduler's thread.
final class Call<Reply: Sendable>: @unchecked Sendable {
  enum Failure: Error {
    /// Nothing listens at the address, so the request was not sent.
    case refused
    case reset
    case timedOut
    case cancelled
  }

  /// The server's end.
  struct Responder: Sendable {
    let connection: Connection
    fileprivate let operation: String
    fileprivate let replies: Mailbox<Result<Reply, Failure>>

    /// Whether replies can still reach the client.
    var isOpen: Bool { connection.isOpen && connection.server.isAlive && connection.client.isAlive }

    /// - Parameter outcome: Tells different kinds of replies apart.
    func send(_ reply: Reply, outcome: String = "ok") {
      connection.reply(to: operation, outcome: outcome) { replies.put(.success(reply)) }
    }
  }

  private let connection: Connection
  private let scheduler: Scheduler
  private let replies = Mailbox<Result<Reply, Failure>>()

  /// - Parameter serve: Runs in the server when the request arrives.
  init(
    _ operation: String, from client: SimulatedProcess, to host: Host, on network: Network,
    serve: @escaping (Responder) -> Void
  ) {
    scheduler = network.scheduler
    let failure: Failure = host.process.isAlive ? .reset : .refused
    connection = Connection(from: client, to: host, on: network) { [replies] in
      replies.put(.failure(failure))
    }
    connection.request(operation) { [replies] in
      serve(Responder(connection: $0, operation: operation, replies: replies))
    }
  }

  deinit { connection.close() }

  /// Whether the server would respond to a ping.
  var isAlive: Bool {
    !connection.isBroken && connection.server.isAlive && !connection.server.isPaused
  }

  func next(timeout: Duration) async throws(Failure) -> Reply {
    let timer = scheduler.after(timeout) { [replies] in replies.put(.failure(.timedOut)) }
    defer { timer.cancel() }
    return try await (replies.take() ?? .failure(.cancelled)).get()
  }
}
