import NIOCore
import Redis
import RedisCommands
import RedisTopology
import RedisUpstream

/// A command or a transaction for the node of one slot, and the state of its attempts.
final class SlotRequest {
  enum Mode {
    /// Changes nothing, so it can be sent again after its connection was lost.
    case read(mayUseReplica: Bool)
    case write
    /// Needs a connection of its own until the reply.
    case dedicated
    /// Like `dedicated`, but if it succeeds, the closure takes over the connection.
    case pinning((_ connection: RequestConnection, _ wasAsking: Bool) -> Void)
    /// `MULTI` and these commands precede the request's own, which is `EXEC` or `DISCARD`.
    case transaction([ByteBuffer])
  }

  let part: ClusterPlan.Part
  let mode: Mode
  let completion: (ByteBuffer) -> Void
  /// Called before ``completion`` if the reply is the proxy's, because no node has given one.
  var onFailure: (() -> Void)?
  /// Whether a script runs, which can return any error.
  private var runsScript = false
  /// Where the next attempt must go, and whether `ASKING` precedes it.
  var redirect: (node: NodeAddress, isAsking: Bool)?
  var failedAttempts = 0
  /// When the first of the consecutive failed attempts ended.
  var failingSince: NIODeadline?

  init(_ part: ClusterPlan.Part, _ mode: Mode, completion: @escaping (ByteBuffer) -> Void) {
    self.part = part
    self.mode = mode
    self.completion = completion
  }

  /// A request for a command whose keys are all in one slot.
  convenience init(
    _ command: ClusterCommand, _ mode: Mode, completion: @escaping (ByteBuffer) -> Void
  ) {
    self.init(
      .init(slot: command.slot, bytes: command.bytes, keys: command.keys), mode,
      completion: completion)
    runsScript = command.entry.runsScript
  }

  var isRead: Bool { if case .read = mode { true } else { false } }
  var isShared: Bool { if case .write = mode { true } else { isRead } }

  /// Whether the order of the two requests matters.
  func conflicts(with other: SlotRequest) -> Bool {
    if isRead, other.isRead { return false }
    return part.keys.isEmpty || other.part.keys.isEmpty
      || !Set(part.keys).isDisjoint(with: other.part.keys)
  }

  /// Returns what the reply says about another attempt, or nil if the request has run.
  func redirection(in reply: ByteBuffer, from node: NodeAddress) -> Redirection? {
    guard let redirection = Redirection(reply, from: node) else { return nil }
    switch redirection {
    case .moved(let slot, _), .ask(let slot, _):
      return runsScript && (slot != part.slot || part.keys.isEmpty) ? nil : redirection
    case .tryAgain: return redirection
    }
  }

  /// Makes one attempt. The reply to a transaction is its first error, or else its last reply.
  func send(
    on connection: RequestConnection, _ completion: @escaping (RequestConnection.Outcome) -> Void
  ) {
    if redirect?.isAsking == true { connection.send(RESPCommand("ASKING").encoded) { _ in } }
    guard case .transaction(let commands) = mode else {
      return connection.send(part.bytes, completion)
    }
    // If an ACL refused MULTI, commands that were sent along with it would run one by one.
    connection.send(RESPCommand("MULTI").encoded) { [part] outcome in
      if case .lost = outcome {
        return completion(.unsent(.unreachable("the connection was lost")))
      }
      guard case .reply(.ok) = outcome else { return completion(outcome) }
      var refusal: RequestConnection.Outcome?
      for command in commands {
        connection.send(command) { outcome in
          if case .reply(let reply) = outcome, reply.errorText != nil {
            refusal = refusal ?? outcome
          }
        }
      }
      connection.send(part.bytes) { completion(refusal ?? $0) }
    }
  }
}
