import NIOCore
import Redis
import RedisCommands
import RedisTopology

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

  static let advice =
    "redis-proxy: give them one hash tag, as in {app}:key; see \"Use a cluster\" in its README"

  /// They would affect only one node, although the client means the whole server.
  private static let unsupported: Set<String> = [
    "bgrewriteaof", "bgsave", "debug", "failover", "migrate", "module", "monitor", "replicaof",
    "save", "shutdown", "slaveof", "swapdb", "wait", "waitaof",
  ]

  init(_ command: ClusterCommand, map: @autoclosure () -> SlotMap, scripts: KeySearches) {
    if let search = scripts.search(by: command) {
      self = Self.refusal(of: "a script that calls \(search)")
    } else if command.keys.isEmpty || command.entry.name == "migrate" {
      self = Self.byName(command, map: map())
    } else {
      self = command.spansSlots ? Self.acrossSlots(command) : .forward
    }
  }

  private static func refusal(of name: String, remedy: String = "send it to a node directly")
    -> Self
  {
    .refuse(error: "ERR redis-proxy: \(name) cannot work across the slots of a cluster; \(remedy)")
  }

  private static func acrossSlots(_ command: ClusterCommand) -> Self {
    switch command.entry.name {
    case "mget": bySlot(command, merge: inKeyOrder)
    case "mset" where command.arguments.count.isMultiple(of: 2):
      .refuse(error: "ERR wrong number of arguments for 'mset' command")
    case "mset": bySlot(command, wordsPerKey: 2) { _, replies in replies[0] }
    case "del", "unlink", "exists", "touch": bySlot(command) { sum($1) }
    default: .refuse(error: "CROSSSLOT Keys in request don't hash to the same slot; \(advice)")
    }
  }

  private static func byName(_ command: ClusterCommand, map: SlotMap) -> Self {
    func parts() -> [Part] { map.firstSlots.map { Part(slot: $0, bytes: command.bytes) } }
    func onAllShards(_ merge: @escaping Merge) -> Self {
      .split(parts(), unlessFailed(command, merge))
    }
    let (name, subcommand) = (command.entry.name, command.subcommand)
    switch (name, subcommand) {
    case ("publish", _), ("ping", _): return .forward
    case ("scan", _): return ScanCursor.plan(command, map: map)
    case ("info", _) where command.arguments.contains("KEYSPACE"):
      return onAllShards { ClusterInfo.merge($0, coversAllShards: true) }
    case ("info", _):
      let part = Part(slot: command.slot, bytes: command.bytes)
      return .split([part]) { ClusterInfo.merge($0, coversAllShards: false) }
    case ("cluster", _), ("readonly", _), ("readwrite", _), ("asking", _):
      return .refuse(error: "ERR This instance has cluster support disabled")
    case ("dbsize", _), ("pubsub", "numpat"): return onAllShards(sum)
    case ("keys", _), ("pubsub", "shardchannels"): return onAllShards(concatenation)
    case ("pubsub", "channels"):
      return onAllShards { .array(Array(Set(concatenation($0).array ?? []))) }
    case ("randomkey", _): return onAllShards { $0.filter { !$0.isNull }.randomElement() ?? .null }
    case ("flushall", _), ("flushdb", _), ("script", "load"), ("script", "flush"),
      ("function", "load"), ("function", "delete"), ("function", "flush"), ("function", "restore"):
      return onAllShards { $0[0] }
    case ("script", "exists"): return onAllShards { elementwise($0, min) }
    case ("pubsub", "numsub"), ("pubsub", "shardnumsub"): return onAllShards { elementwise($0, &+) }
    case ("script", "kill"), ("function", "kill"):
      return .split(parts()) { replies in replies.first { $0.errorCode != "NOTBUSY" } ?? replies[0]
      }
    case ("function", "stats"):
      // Every node has the same functions, but only one may be running.
      return onAllShards { $0.first { $0["running_script"]?.isNull == false } ?? $0[0] }
    case ("config", "set"), ("config", "rewrite"), ("config", "resetstat"), ("acl", "setuser"),
      ("acl", "deluser"), ("acl", "load"), ("acl", "save"), ("client", "pause"),
      ("client", "unpause"), ("client", "unblock"):
      return refusal(of: "\(name) \(subcommand)".uppercased())
    case _ where unsupported.contains(name): return refusal(of: name.uppercased())
    case ("client", "tracking") where command.kind == .changesMode:
      return refusal(of: "CLIENT TRACKING", remedy: "turn off the client's local cache")
    case _ where command.kind == .changesMode:
      return refusal(of: "\(name) \(subcommand.prefix(32))".uppercased())
    default: break
    }
    // https://redis.io/docs/latest/develop/reference/command-tips
    let info = command.entry.subcommands[subcommand] ?? command.entry
    guard
      info.tips.contains(where: { $0.hasPrefix("request_policy:") && !$0.hasSuffix(":multi_shard") }
      )
    else { return .forward }
    return switch info.tips.first(where: { $0.hasPrefix("response_policy:") }) {
    case nil where !info.tips.contains("request_policy:special"): onAllShards(concatenation)
    case "response_policy:agg_sum": onAllShards(sum)
    case "response_policy:all_succeeded": onAllShards { $0[0] }
    default: refusal(of: info.name.replacing("|", with: " ").uppercased())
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
    let starts = stride(from: 0, to: words.count, by: wordsPerKey)
    let groups = Array(Dictionary(grouping: starts) { HashSlot.of(words[$0]) })
    let parts = groups.map { slot, starts in
      Part(
        slot: slot, bytes: command.encoded(with: starts.flatMap { words[$0..<$0 + wordsPerKey] }),
        keys: starts.map { words[$0] })
    }
    return .split(parts, unlessFailed(command) { merge(groups.map(\.value), $0) })
  }

  // MARK: Merging replies

  private static func unlessFailed(_ command: ClusterCommand, _ merge: @escaping Merge) -> Merge {
    { [mayWrite = command.entry.mayWrite] replies in
      let errors = replies.compactMap(\.error)
      guard let error = errors.first(where: { $0 == SlotQueue.lostError }) ?? errors.first else {
        return merge(replies)
      }
      guard mayWrite, errors.count < replies.count else { return .simpleError(error) }
      let cause = error.replacing("; \(notRun)", with: "")
      return .simpleError("\(cause); redis-proxy: part of the command has run, on other slots")
    }
  }

  private static func concatenation(_ replies: [RESPValue]) -> RESPValue {
    .array(replies.flatMap { $0.array ?? [] })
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
}
