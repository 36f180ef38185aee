import Core
import Crypto
import NIOCore
import Synchronization

/// Recognizes the Lua scripts that look for keys. On a cluster they see only one shard.
///
/// A digest does not show what a script does, and a node may have got the script through another
/// proxy. So a script counts as not loaded until this process has seen its source.
package final class KeySearches: Sendable {
  /// A call in a script's source, such as `redis.call('keys', ARGV[1])`.
  private struct Search {
    let command: String
    /// The source of the remaining arguments.
    let arguments: String
  }

  private static let commands = ["FLUSHALL", "FLUSHDB", "DBSIZE", "RANDOMKEY", "KEYS", "SCAN"]
  private static let capacity = 10_000

  /// By the SHA-1 digest of their script. It is emptied when it is full.
  private let scripts = Mutex<[ByteBuffer: [Search]]>([:])

  package init() {}

  /// Returns the command with zeros for each digest whose script is unknown, so that the node says
  /// in its own words that it lacks the script.
  package func hidingUnknownScripts(in command: ClusterCommand) -> ClusterCommand {
    guard command.entry.runsScript || command.kind == .script else { return command }
    var words = command.arguments.words
    let digests =
      switch command.entry.name {
      case "evalsha", "evalsha_ro": words.indices.dropFirst().prefix(1)
      case "script" where command.subcommand == "exists": words.indices.dropFirst(2)
      default: 0..<0
      }
    let unknown = digests.filter { searches(ofDigest: words[$0]) == nil }
    if unknown.isEmpty { return command }
    for index in unknown { words[index] = ByteBuffer(repeating: UInt8(ascii: "0"), count: 40) }
    return ClusterCommand(command.encoded(with: words.dropFirst()), entry: command.entry)
  }

  /// Returns the command with which a script would search beyond its slot, if that can be seen.
  package func search(by command: ClusterCommand) -> String? {
    guard command.entry.runsScript || command.kind == .script else { return nil }
    let words = command.arguments.words
    guard words.count > 2 else { return nil }
    var found: [Search] = []
    switch command.entry.name {
    case "eval", "eval_ro": found = remember(words[1])
    case "evalsha", "evalsha_ro": found = searches(ofDigest: words[1]) ?? []
    // Only a call shows whether a script stays in one slot. A function is never known to.
    case "script" where command.subcommand == "load": _ = remember(words[2])
    case "function" where command.subcommand == "load": found = inspect(words[words.count - 1])
    default: break
    }
    return found.first { !isConfined($0, command) }?.command
  }

  private func searches(ofDigest digest: ByteBuffer) -> [Search]? {
    scripts.withLock { $0[digest] ?? $0[ByteBuffer(string: String(buffer: digest).lowercased())] }
  }

  private func remember(_ source: ByteBuffer) -> [Search] {
    let digest = ByteBuffer(
      string: source.withUnsafeReadableBytes { Insecure.SHA1.hash(data: $0) }.hexString)
    if let known = scripts.withLock({ $0[digest] }) { return known }
    let searches = inspect(source)
    scripts.withLock { scripts in
      if scripts.count == Self.capacity { scripts = [:] }
      scripts[digest] = searches
    }
    return searches
  }

  /// Whether the first key has a hash tag, and nothing shows that the pattern lacks it.
  private func isConfined(_ search: Search, _ command: ClusterCommand) -> Bool {
    let isLiteral = search.arguments.contains("*") && !search.arguments.contains("..")
    guard search.command == "KEYS" || search.command == "SCAN",
      !isLiteral || search.arguments.contains("{"),
      let tag = command.keys.first.flatMap(HashSlot.tag)
    else { return false }
    // A wildcard before the tag also matches keys that have another tag first.
    func hasTag(_ pattern: ByteBuffer) -> Bool {
      let start = pattern.readableBytesView.first(where: "*?[{".utf8.contains)
      return start == UInt8(ascii: "{") && HashSlot.tag(of: pattern) == tag
    }
    let arguments = command.arguments.words.dropFirst(3)
    if search.arguments.contains("ARGV"), !search.arguments.contains("KEYS[") {
      return arguments.dropFirst(command.keys.count).contains(where: hasTag)
    }
    return arguments.filter { $0.readableBytesView.last == UInt8(ascii: "*") }.allSatisfy(hasTag)
  }

  /// Finds the calls whose first argument is the quoted name of a search.
  private func inspect(_ source: ByteBuffer) -> [Search] {
    let lines = String(buffer: source).uppercased().split(whereSeparator: \.isNewline)
    let code = lines.map { $0[..<($0.firstRange(of: "--")?.lowerBound ?? $0.endIndex)] }.joined()
      .filter { !$0.isWhitespace }
    return code.split(separator: /CALL\(?(?:["']|\[=*\[)/).dropFirst().compactMap { call in
      let name = String(call.prefix { !"\"']".contains($0) })
      let rest = call.dropFirst(name.count).prefix { $0 != ")" }.prefix(200)
      return Self.commands.contains(name) ? Search(command: name, arguments: String(rest)) : nil
    }
  }
}
