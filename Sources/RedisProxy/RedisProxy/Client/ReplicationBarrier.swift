import NIOCore
import Redis
import RedisCommands
import RedisUpstream

/// A no-op write that the proxy sends before a client's `WAIT`, so that `WAIT` also covers what the
/// client wrote on other pooled connections.
///
/// `WAIT` uses the replication offset of its own connection, and since Redis 7.2 only a replicated
/// command advances that (`call` in `src/server.c`). `SPUBLISH` is replicated, changes no data and
/// matches no pattern subscription. It does not reach the append-only file, and an ACL may forbid
/// it. Then a temporary key is set and deleted.
struct ReplicationBarrier {
  enum Outcome {
    case passed(WriteHistory.Scope)
    /// The server's error.
    case refused(String)
    case connectionLost
  }

  /// The barrier for ``WriteHistory/Scope/replicas``.
  static let publish = RESPCommand("SPUBLISH", "redis-proxy-barrier", "")

  /// The start of the error for a client whose barrier the server refuses.
  static let refusal =
    "ERR redis-proxy: cannot confirm earlier writes without SPUBLISH (for WAIT) or SET "
    + "of a temporary key"

  let upstream: UpstreamConnection
  /// The start of the temporary key, so that the key matches the user's ACL patterns.
  let keyPrefix: ByteBuffer?

  /// Sends the barrier and calls `completion` once.
  func send(_ scope: WriteHistory.Scope, _ completion: @escaping (Outcome) -> Void) {
    guard scope == .replicas else { return writeKey(completion) }
    upstream.request(Self.publish) { reply in
      guard let reply else { return completion(.connectionLost) }
      if reply.error == nil { completion(.passed(.replicas)) } else { writeKey(completion) }
    }
  }

  /// Returns a random key that does not exist.
  static func unusedKey(prefix: ByteBuffer?) -> RESPArgument {
    var name = prefix ?? ByteBuffer()
    name.writeString(":redis-proxy-barrier:\(UInt64.random(in: .min ... .max))")
    return .bytes(name)
  }

  private func writeKey(_ completion: @escaping (Outcome) -> Void) {
    let key = Self.unusedKey(prefix: keyPrefix)
    // The expiry removes the key if DEL is forbidden or never arrives.
    upstream.request(RESPCommand("SET", key, "", "PX", 1000)) { reply in
      guard let reply else { return completion(.connectionLost) }
      if let error = reply.error { return completion(.refused(error)) }
      upstream.sendInternal(RESPCommand("DEL", key))
      completion(.passed(.appendOnlyFile))
    }
  }
}

/// A well-formed `WAIT` or `WAITAOF`.
struct WaitCommand {
  let scope: WriteHistory.Scope

  /// Returns nil for arguments that the server will reject.
  init?(_ arguments: CommandArguments) {
    scope = arguments.has("WAITAOF", at: 0) ? .appendOnlyFile : .replicas
    let count = scope == .replicas ? 3 : 4
    let numbers = (1..<count).compactMap { index in arguments[index].flatMap { Int64($0) } }
    guard arguments.count == count, numbers.count == count - 1, let timeout = numbers.last,
      timeout >= 0
    else { return nil }
  }

  /// A command whose reply has the same shape and confirms nothing.
  func unconfirmed(keyPrefix: ByteBuffer?) -> RESPCommand {
    // ACLs often forbid scripts, so use one only where no other command has that shape.
    guard scope == .replicas else { return RESPCommand("EVAL", "return {0, 0}", 0) }
    return RESPCommand("EXISTS", ReplicationBarrier.unusedKey(prefix: keyPrefix))
  }

  /// A command that fails with an explanation, for connections whose replies are not tracked.
  static let unsupported = RESPCommand(
    "EVAL", "return redis.error_reply(ARGV[1])", 0,
    "ERR redis-proxy: cannot confirm writes sent before this connection changed its mode")
}
