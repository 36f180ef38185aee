import NIOCore
import Redis
import RedisUpstream

/// Repeats a client's subscriptions on another node. Both nodes then deliver every message for a
/// while, so that none is lost, and the client gets the first copy.
final class SubscriptionMove {
  static let overlap = TimeAmount.seconds(1)

  let connection: RequestConnection
  private var unconfirmed = 0
  /// By the hash of a message: how many more copies the new node has delivered than the old one.
  private var lead: [Int: Int] = [:]

  /// - Parameter channels: The channels and patterns, by the command that subscribes to them.
  init(
    _ channels: [String: Set<ByteBuffer>], to connection: RequestConnection,
    onMessage: @escaping (ByteBuffer) -> Void
  ) {
    self.connection = connection
    for (command, names) in channels {
      unconfirmed += names.count
      connection.send(RESPCommand(command, arguments: names.map { .bytes($0) }).encoded, nil)
    }
    connection.onUnsolicited = { [self] outcome in
      guard case .reply(let frame) = outcome, let type = frame.parsedReply.array?.first?.string
      else { return }
      guard type.hasSuffix("message") else { return unconfirmed -= 1 }
      if isFirstCopy(frame, isFromNewNode: true) { onMessage(frame) }
    }
  }

  var isComplete: Bool { unconfirmed == 0 && connection.isOpen }

  func isFirstCopy(_ message: ByteBuffer, isFromNewNode: Bool) -> Bool {
    let before = lead[message.hashValue] ?? 0
    let after = before + (isFromNewNode ? 1 : -1)
    lead[message.hashValue] = after == 0 ? nil : after
    return abs(after) > abs(before)
  }
}
