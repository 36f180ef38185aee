import NIOCore
import Redis

/// Where a command has some of its keys. Index 0 is the command's name.
///
/// See https://redis.io/docs/latest/develop/reference/key-specs.
struct KeySpec: Sendable, Equatable {
  enum Start: Equatable {
    case index(Int)
    /// After this word. The search goes backward from a negative index, which counts from the end.
    case keyword(String, from: Int)
  }

  enum Extent: Equatable {
    /// A negative `last` counts from the end of the first `1 / limit` of the remaining arguments.
    case range(last: Int, limit: Int = 1)
    /// One argument has the number of keys. Both offsets are from the start.
    case counted(at: Int = 0, first: Int = 1)
  }

  var start: Start
  var extent = Extent.range(last: 0)
  var step = 1

  /// Appends the keys, as far as the command has enough arguments.
  func find(in arguments: CommandArguments, appendingTo keys: inout [ByteBuffer]) {
    switch start {
    case .index(let index): find(in: arguments, from: index, &keys)
    case .keyword(let word, let from):
      let indices = arguments.words.indices
      let order = from < 0 ? indices.dropLast(-from - 1).reversed() : Array(indices.dropFirst(from))
      let matches = order.filter { arguments[$0]?.uppercased() == word }
      // An option with one key may be repeated, and any of its values may be the one that counts.
      for index in matches.prefix(extent == .range(last: 0) ? matches.count : 1) {
        find(in: arguments, from: index + 1, &keys)
      }
    }
  }

  private func find(in arguments: CommandArguments, from start: Int, _ keys: inout [ByteBuffer]) {
    var first = start
    let last: Int
    switch extent {
    case .range(let offset, let limit):
      last = first + offset + (offset < 0 ? (arguments.count - first) / limit : 0)
    case .counted(let index, let offset):
      guard let count = arguments[first + index].flatMap({ Int32($0) }) else { return }
      first += offset
      last = first + (Int(count) - 1) * step
    }
    for index in stride(from: max(1, first), through: min(last, arguments.count - 1), by: step) {
      keys.append(arguments.words[index])
    }
  }
}

extension KeySpec {
  /// Parses one specification of `COMMAND`. Returns nil for the type `unknown`, as of `SORT … STORE`.
  init?(_ value: RESPValue) {
    guard let search = value["begin_search"]?["spec"], let keys = value["find_keys"]?["spec"],
      let index = Self.number(search["index"] ?? search["startfrom"]),
      let step = Self.number(keys["keystep"]), step > 0
    else { return nil }
    self.step = step
    start =
      search["keyword"]?.string.map { .keyword($0.uppercased(), from: index) } ?? .index(index)
    if let last = Self.number(keys["lastkey"]) {
      extent = .range(last: last, limit: max(1, Self.number(keys["limit"]) ?? 1))
    } else {
      extent = .counted(
        at: Self.number(keys["keynumidx"]) ?? 0, first: Self.number(keys["firstkey"]) ?? 1)
    }
  }

  static func number(_ value: RESPValue?) -> Int? {
    value?.integer.map { Int(Int32(clamping: $0)) }
  }

  /// Returns the specifications for a server that has none (Redis 6.2), or that forbids `COMMAND`.
  ///
  /// - Parameter last: The index of the last key, which counts from the end if it is negative.
  static func assumed(for name: String, first: Int, last: Int, step: Int) -> [KeySpec] {
    switch name {
    case "eval", "evalsha", "eval_ro", "evalsha_ro", "fcall", "fcall_ro", "blmpop", "bzmpop":
      [KeySpec(start: .index(2), extent: .counted())]
    case "lmpop", "zmpop", "sintercard", "zdiff", "zinter", "zintercard", "zunion":
      [KeySpec(start: .index(1), extent: .counted())]
    case "msetex": [KeySpec(start: .index(1), extent: .counted(), step: 2)]
    case "mget", "del", "unlink", "exists", "touch", "mset":
      [KeySpec(start: .index(1), extent: .range(last: -1), step: name == "mset" ? 2 : 1)]
    case "object", "memory", "xgroup", "xinfo": [KeySpec(start: .index(2))]
    case "xread", "xreadgroup":
      [
        KeySpec(
          start: .keyword("STREAMS", from: name == "xread" ? 1 : 4),
          extent: .range(last: -1, limit: 2))
      ]
    case "zdiffstore", "zinterstore", "zunionstore":
      [KeySpec(start: .index(1)), KeySpec(start: .index(2), extent: .counted())]
    case _ where first > 0 && step > 0:
      [
        KeySpec(
          start: .index(first), extent: .range(last: last < 0 ? last : last - first), step: step)
      ]
    default: []
    }
  }
}
