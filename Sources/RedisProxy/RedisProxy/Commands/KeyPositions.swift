import NIOCore

/// Where a command has its keys. Index 0 is the command's name.
enum KeyPositions: Hashable, Sendable {
  case none
  /// A negative `last` counts from the end.
  case range(first: Int, last: Int, step: Int)
  /// The keys follow their number. With `hasDestination`, the first argument is a key too.
  case counted(at: Int, hasDestination: Bool = false)
  /// The first half of the arguments after the word `STREAMS`, which is at this index or later.
  case streams(from: Int)

  /// Takes the positions that `COMMAND` reports, unless they depend on the arguments.
  init(of name: String, first: Int, last: Int, step: Int) {
    switch name {
    case "eval", "evalsha", "eval_ro", "evalsha_ro", "fcall", "fcall_ro", "blmpop", "bzmpop":
      self = .counted(at: 2)
    case "lmpop", "zmpop", "sintercard", "zdiff", "zinter", "zintercard", "zunion":
      self = .counted(at: 1)
    case "zdiffstore", "zinterstore", "zunionstore": self = .counted(at: 2, hasDestination: true)
    case "object", "memory", "xgroup", "xinfo", "msetex": self = .range(first: 2, last: 2, step: 1)
    case "xread": self = .streams(from: 1)
    case "xreadgroup": self = .streams(from: 4)
    default: self = first > 0 && step > 0 ? .range(first: first, last: last, step: step) : .none
    }
  }

  /// Returns the keys, as far as the command has enough arguments.
  func find(in arguments: CommandArguments) -> [ByteBuffer] {
    let words = arguments.words
    switch self {
    case .none: return []
    case .range(let first, let last, let step):
      let end = last < 0 ? words.count + last : min(last, words.count - 1)
      return stride(from: first, through: end, by: step).map { words[$0] }
    case .counted(let index, let hasDestination):
      guard let count = arguments[index].flatMap({ Int($0) }), count >= 0 else { return [] }
      return (hasDestination ? [words[1]] : []) + words.dropFirst(index + 1).prefix(count)
    case .streams(let start):
      let keyword = words.indices.dropFirst(start).first { arguments.has("STREAMS", at: $0) }
      let rest = words.dropFirst((keyword ?? words.count) + 1)
      return Array(rest.prefix(rest.count / 2))
    }
  }
}
