package import NIOCore
import Redis

/// What the proxy knows about one Redis command.
package final class CommandInfo: Sendable {
  /// The entry for unlisted commands. They may write, so they go to the primary.
  package static let unknown = CommandInfo("other")

  /// The lowercase name, used as a metric label.
  package let name: String
  package let kind: CommandKind
  /// May go to a replica.
  package let isRead: Bool
  /// May be replicated, so that `WAIT` has to cover it.
  package let mayWrite: Bool
  /// May keep the server busy until it is killed.
  package let runsScript: Bool
  /// Whether it is plain, and its first argument is its only key.
  package let hasOneKey: Bool
  /// The number of words, or the negative of the minimum; 0 if unknown.
  let arity: Int
  /// How a client of a cluster should run it, such as `request_policy:all_shards`.
  package let tips: [String]
  /// By their lowercase name, without that of this command.
  package let subcommands: [String: CommandInfo]
  private let keySpecs: [KeySpec]

  /// Derives the properties from a command's flags and the exceptions listed below.
  init(
    _ name: String, flags: Set<String> = [], keySpecs: [KeySpec] = [], arity: Int = 0,
    tips: [String] = [], subcommands: [String: CommandInfo] = [:]
  ) {
    self.name = name
    self.keySpecs = keySpecs
    self.arity = arity
    self.tips = tips
    self.subcommands = subcommands
    let blocks = flags.contains("blocking") || CommandTable.blocking.contains(name)
    kind = CommandKind(special: name) ?? (blocks ? .blocking : .plain)
    let isReadOnly = flags.contains("readonly") && !flags.contains("write")
    isRead = name == "xread" || (kind == .plain && isReadOnly && !Self.primaryReads.contains(name))
    mayWrite = !flags.contains("readonly") && !Self.neverReplicated.contains(name)
    runsScript = name.hasPrefix("eval") || name.hasPrefix("fcall")
    hasOneKey = kind == .plain && subcommands.isEmpty && keySpecs == [KeySpec(start: .index(1))]
  }

  /// Parses one element of the reply to `COMMAND`: https://redis.io/docs/latest/commands/command.
  convenience init?(_ reply: RESPValue) {
    guard let parts = reply.array, parts.count >= 6, let name = parts[0].string?.lowercased() else {
      return nil
    }
    func list(_ index: Int) -> [RESPValue] { index < parts.count ? parts[index].array ?? [] : [] }
    let numbers = parts.map { KeySpec.number($0) ?? 0 }
    var flags = Set(list(2).compactMap(\.string))
    // Before Redis 7, only the ACL category marks a blocking command.
    if list(6).contains(where: { $0.string == "@blocking" }) { flags.insert("blocking") }
    let keySpecs =
      parts.count > 8
      ? list(8).compactMap(KeySpec.init)
      : KeySpec.assumed(for: name, first: numbers[3], last: numbers[4], step: numbers[5])
    var subcommands: [String: CommandInfo] = [:]
    for info in list(9).compactMap(CommandInfo.init) {
      subcommands[String(info.name.dropFirst(name.count + 1))] = info
    }
    self.init(
      name, flags: flags, keySpecs: keySpecs, arity: numbers[1],
      tips: list(7).compactMap(\.string), subcommands: subcommands)
  }

  package var mayHaveKeys: Bool { !keySpecs.isEmpty || !subcommands.isEmpty }

  /// Returns the keys of a call of this command, as far as it has enough arguments.
  package func keys(in arguments: CommandArguments) -> [ByteBuffer] {
    let subcommand = subcommands.isEmpty ? nil : subcommands[arguments[1]?.lowercased() ?? ""]
    var keys: [ByteBuffer] = []
    for spec in (subcommand ?? self).keySpecs { spec.find(in: arguments, appendingTo: &keys) }
    return keys
  }

  /// Commands without the flag `readonly` that write nothing.
  private static let neverReplicated: Set<String> = [
    "ping", "echo", "info", "time", "role", "command", "config", "acl", "client", "hello", "auth",
    "select", "reset", "multi", "exec", "discard", "watch", "unwatch", "wait", "waitaof", "xread",
    "subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe",
    "pubsub", "monitor", "readonly", "readwrite",
  ]

  /// Read-only commands that still need the primary. A cursor is valid only on the server that
  /// issued it, a script is cached only where it was loaded, and `TOUCH` and `OBJECT` concern a
  /// key's access statistics.
  private static let primaryReads: Set<String> = [
    "scan", "sscan", "hscan", "zscan", "evalsha_ro", "touch", "object",
  ]
}
