import Core
import Crypto
import NIOCore
import Synchronization

/// Recognizes the Lua scripts that look for keys. On a cluster they see only one shard.
package final class KeySearches: Sendable {
  private static let commands = ["FLUSHALL", "FLUSHDB", "DBSIZE", "RANDOMKEY", "KEYS", "SCAN"]
  private static let capacity = 10_000

  /// The command that each such script calls, by the script's SHA-1 digest.
  private let scripts = Mutex<[String: String]>([:])

  package init() {}

  /// Returns the command with which a script would search beyond its slot, if that can be seen.
  package func search(by command: ClusterCommand) -> String? {
    let words = command.arguments.words
    guard words.count > 2 else { return nil }
    switch command.entry.name {
    case "eval", "eval_ro": return inspect(words[1]).flatMap { isConfined($0, command) ? nil : $0 }
    case "evalsha", "evalsha_ro":
      let search = scripts.withLock { $0.isEmpty ? nil : $0[command.subcommand] }
      return search.flatMap { isConfined($0, command) ? nil : $0 }
    case "script" where command.subcommand == "load":
      // A script that uses its keys may be called with a hash tag, as that of Dramatiq is.
      let search = inspect(words[2])
      return words[2].readableBytesView.contains("KEYS[".utf8) ? nil : search
    case "function" where command.subcommand == "load": return words.last.flatMap(inspect)
    default: return nil
    }
  }

  /// Whether the first key has a hash tag, and every argument that looks like a pattern has it too.
  private func isConfined(_ search: String, _ command: ClusterCommand) -> Bool {
    guard search == "KEYS" || search == "SCAN", let tag = command.keys.first.flatMap(HashSlot.tag)
    else { return false }
    return command.arguments.words[3...].allSatisfy { word in
      let ends = [word.readableBytesView.first, word.readableBytesView.last]
      return !ends.contains(UInt8(ascii: "*")) || HashSlot.tag(of: word) == tag
    }
  }

  /// Looks for a call whose first argument is the quoted name of a search, and remembers the script.
  private func inspect(_ source: ByteBuffer) -> String? {
    let calls = source.readableBytesView.split(separator: UInt8(ascii: "(")).dropFirst()
    let literals = calls.compactMap { call -> String? in
      let text = call.drop { $0 <= UInt8(ascii: " ") }
      guard let quote = text.first, "'\"".utf8.contains(quote) else { return nil }
      return String(decoding: text.dropFirst().prefix { $0 != quote }, as: UTF8.self).uppercased()
    }
    guard let search = Self.commands.first(where: literals.contains) else { return nil }
    let digest = Insecure.SHA1.hash(data: Array(source.readableBytesView)).hexString
    scripts.withLock { if $0.count < Self.capacity { $0[digest] = search } }
    return search
  }
}
