import Core
import Crypto
import NIOCore
import Synchronization

/// Recognizes the Lua scripts that look for keys. On a cluster they see only one shard.
package final class KeySearches: Sendable {
  /// A call in a script's source, such as `redis.call('keys', ARGV[1])`.
  private struct Search {
    let command: String
    /// The source of the remaining arguments.
    let arguments: String
  }

  private static let commands = ["FLUSHALL", "FLUSHDB", "DBSIZE", "RANDOMKEY", "KEYS", "SCAN"]
  private static let capacity = 10_000

  /// By the SHA-1 digest of their script.
  private let scripts = Mutex<[String: [Search]]>([:])

  package init() {}

  /// Returns the command with which a script would search beyond its slot, if that can be seen.
  package func search(by command: ClusterCommand) -> String? {
    let words = command.arguments.words
    guard words.count > 2 else { return nil }
    let searches: [Search]
    switch command.entry.name {
    case "eval", "eval_ro": searches = inspect(words[1])
    case "evalsha", "evalsha_ro": searches = scripts.withLock { $0[command.subcommand] } ?? []
    case "script" where command.subcommand == "load":
      // A script that uses its keys may be called with a hash tag, as that of Dramatiq is.
      let search = inspect(words[2]).first
      return words[2].readableBytesView.contains("KEYS[".utf8) ? nil : search?.command
    case "function" where command.subcommand == "load":
      return inspect(words[words.count - 1]).first?.command
    default: return nil
    }
    return searches.first { !isConfined($0, command) }?.command
  }

  /// Whether the first key has a hash tag, and nothing shows that the pattern lacks it.
  private func isConfined(_ search: Search, _ command: ClusterCommand) -> Bool {
    let isLiteral = search.arguments.contains("*") && !search.arguments.contains("..")
    guard search.command == "KEYS" || search.command == "SCAN",
      !isLiteral || search.arguments.contains("{"),
      let tag = command.keys.first.flatMap(HashSlot.tag)
    else { return false }
    let arguments = command.arguments.words.dropFirst(3 + command.keys.count)
    if search.arguments.contains("ARGV"), !search.arguments.contains("KEYS[") {
      return arguments.contains { HashSlot.tag(of: $0) == tag }
    }
    let patterns = arguments.filter { $0.readableBytesView.last == UInt8(ascii: "*") }
    return patterns.allSatisfy { HashSlot.tag(of: $0) == tag }
  }

  /// Finds the calls whose first argument is the quoted name of a search, and remembers the script.
  private func inspect(_ source: ByteBuffer) -> [Search] {
    // Most scripts need only this, which is cheap.
    let bytes = source.readableBytesUInt8Span
    let quoted: [StaticString] = ["keys'", "keys\"", "scan", "flush", "dbsize", "randomkey"]
    guard quoted.contains(where: { bytes.containsIgnoringCase($0) }) else { return [] }
    let lines = String(buffer: source).uppercased().split(whereSeparator: \.isNewline)
    let code = lines.map { $0[..<($0.firstRange(of: "--")?.lowerBound ?? $0.endIndex)] }.joined()
      .filter { !$0.isWhitespace }.replacing("'", with: "\"")
    let searches = code.split(separator: "CALL(\"").dropFirst().compactMap { call -> Search? in
      let name = String(call.prefix { $0 != "\"" })
      let rest = call.dropFirst(name.count).prefix { $0 != ")" }.prefix(200)
      return Self.commands.contains(name) ? Search(command: name, arguments: String(rest)) : nil
    }
    if searches.isEmpty { return [] }
    let digest = Insecure.SHA1.hash(data: Array(source.readableBytesView)).hexString
    scripts.withLock { if $0.count < Self.capacity { $0[digest] = searches } }
    return searches
  }
}
