import NIOCore
import Redis

/// How a command runs on a cluster, so that its client sees one server.
enum ClusterPlan {
  /// A command for the node of one slot.
  struct Part {
    let slot: Int
    let bytes: ByteBuffer
    var keys: [ByteBuffer] = []
  }

  /// Makes the client's reply from the reply to each part.
  typealias Merge = ([RESPValue]) -> RESPValue

  /// One node runs the command, and the client gets its reply.
  case forward
  case split([Part], Merge)
  case refuse(error: String)

  /// The end of the error for a part that no node has run.
  static let notRun = "the command has not run"

  /// Commands that have a plan other than `forward` for some arguments. Most need only this lookup.
  private static let special = unsupported.union([
    "mget", "mset", "del", "unlink", "exists", "touch", "scan", "keys", "randomkey", "dbsize",
    "flushall", "flushdb", "script", "function", "pubsub", "info", "cluster", "readonly",
    "readwrite", "asking", "config", "acl", "client",
  ])

  /// They would affect only one node, although the client means the whole server.
  private static let unsupported: Set<String> = [
    "bgrewriteaof", "bgsave", "debug", "failover", "migrate", "module", "monitor", "replicaof",
    "save", "shutdown", "slaveof", "swapdb", "wait", "waitaof",
  ]

  init(_ command: ClusterCommand, map: @autoclosure () -> SlotMap) {
    let name = command.entry.name
    guard Self.special.contains(name) else {
      self = .forward
      return
    }
    switch name {
    case "mget": self = Self.bySlot(command, merge: Self.inKeyOrder)
    case "mset" where command.arguments.count.isMultiple(of: 2):
      self = .refuse(error: "ERR wrong number of arguments for 'mset' command")
    case "mset": self = Self.bySlot(command, wordsPerKey: 2) { _, replies in replies[0] }
    case "del", "unlink", "exists", "touch": self = Self.bySlot(command) { Self.sum($1) }
    case "scan": self = ScanCursor.plan(command, map: map())
    case "info": self = .split([Part(slot: command.slot, bytes: command.bytes)], Self.standalone)
    case "cluster", "readonly", "readwrite", "asking":
      self = .refuse(error: "ERR This instance has cluster support disabled")
    case _ where Self.unsupported.contains(name): self = Self.refusal(of: name)
    default: self = Self.bySubcommand(command, map: map())
    }
  }

  private static func refusal(of name: String) -> Self {
    .refuse(
      error: "ERR redis-proxy: \(name.uppercased()) cannot work across the slots of a cluster; "
        + "send it to a node directly")
  }

  private static func bySubcommand(_ command: ClusterCommand, map: SlotMap) -> Self {
    func onAllShards(_ merge: @escaping Merge) -> Self {
      .split(map.firstSlots.map { Part(slot: $0, bytes: command.bytes) }, merge)
    }
    switch (command.entry.name, command.subcommand) {
    case ("dbsize", _): return onAllShards(unlessFailed(sum))
    case ("keys", _), ("pubsub", "shardchannels"):
      return onAllShards(unlessFailed { .array($0.flatMap { $0.array ?? [] }) })
    case ("randomkey", _):
      return onAllShards(unlessFailed { $0.filter { !$0.isNull }.randomElement() ?? .null })
    case ("flushall", _), ("flushdb", _), ("script", "load"), ("script", "flush"),
      ("function", "load"), ("function", "delete"), ("function", "flush"), ("function", "restore"):
      return onAllShards(unlessFailed { $0[0] })
    case ("script", "exists"): return onAllShards(unlessFailed { elementwise($0, min) })
    case ("pubsub", "shardnumsub"): return onAllShards(unlessFailed { elementwise($0, &+) })
    case ("script", "kill"), ("function", "kill"):
      return onAllShards { replies in replies.first { $0.errorCode != "NOTBUSY" } ?? replies[0] }
    case ("config", "set"), ("config", "rewrite"), ("config", "resetstat"), ("acl", "setuser"),
      ("acl", "deluser"), ("acl", "load"), ("acl", "save"), ("client", "pause"),
      ("client", "unpause"), ("client", "unblock"):
      return refusal(of: "\(command.entry.name) \(command.subcommand)")
    default:
      let kind = CommandKind(command.entry, command.arguments, handlesSetInfo: true)
      guard kind == .changesMode else { return .forward }
      return refusal(of: "this form of \(command.entry.name)")
    }
  }

  /// Makes one command for the keys of each slot.
  ///
  /// - Parameter merge: Also receives, for each part, the positions of its keys among all keys.
  private static func bySlot(
    _ command: ClusterCommand, wordsPerKey: Int = 1,
    merge: @escaping ([[Int]], [RESPValue]) -> RESPValue
  ) -> Self {
    let words = Array(command.arguments.words.dropFirst())
    guard words.count > wordsPerKey else { return .forward }
    let starts = stride(from: 0, to: words.count, by: wordsPerKey)
    let groups = Array(Dictionary(grouping: starts) { HashSlot.of(words[$0]) })
    guard groups.count > 1 else { return .forward }
    let parts = groups.map { slot, starts in
      Part(
        slot: slot, bytes: command.encoded(with: starts.flatMap { words[$0..<$0 + wordsPerKey] }),
        keys: starts.map { words[$0] })
    }
    return .split(parts, unlessFailed { merge(groups.map(\.value), $0) })
  }

  // MARK: Merging replies

  private static func unlessFailed(_ merge: @escaping Merge) -> Merge {
    { replies in
      guard let error = replies.lazy.compactMap(\.error).first else { return merge(replies) }
      return .simpleError(error.replacing(notRun, with: "it may have run on other slots"))
    }
  }

  private static func sum(_ replies: [RESPValue]) -> RESPValue {
    .integer(replies.reduce(0) { $0 &+ ($1.integer ?? 0) })
  }

  private static func inKeyOrder(_ positions: [[Int]], _ replies: [RESPValue]) -> RESPValue {
    var values = [RESPValue](repeating: .null, count: positions.joined().count)
    for (positions, reply) in zip(positions, replies) {
      for (position, value) in zip(positions, reply.array ?? []) { values[position] = value }
    }
    return .array(values)
  }

  /// Combines the integers that arrays have at the same position.
  private static func elementwise(
    _ replies: [RESPValue], _ combine: (Int64, Int64) -> Int64
  ) -> RESPValue {
    replies.dropFirst().reduce(replies[0]) { merged, reply in
      .array(
        zip(merged.array ?? [], reply.array ?? []).map { first, second in
          guard case .integer(let a) = first, case .integer(let b) = second else { return first }
          return .integer(combine(a, b))
        })
    }
  }

  /// Some clients read the mode from `INFO`, and would then try to connect past the proxy.
  private static func standalone(_ replies: [RESPValue]) -> RESPValue {
    guard let text = replies[0].string else { return replies[0] }
    let edited = text.replacing("_mode:cluster", with: "_mode:standalone")
      .replacing("cluster_enabled:1", with: "cluster_enabled:0")
    return .verbatim(.text, ByteBuffer(string: edited))
  }
}
