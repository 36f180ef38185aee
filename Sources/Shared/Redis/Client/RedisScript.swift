import Crypto
import NIOCore

/// A Lua script, with its digest and command prefixes computed once.
package struct RedisScript: Sendable {
  /// A name for messages and metrics, such as `acquire`.
  package let name: String
  package let source: String
  /// The hexadecimal SHA-1 digest of the source, for `EVALSHA`.
  package let digest: String
  private let byDigest: Prefix
  private let bySource: Prefix

  /// The part of a command that is the same for every call.
  private struct Prefix: Sendable {
    let name: String
    let arguments: ByteBuffer

    init(_ word: String, _ text: String, script: String) {
      name = "\(word) \(script)"
      var buffer = ByteBuffer()
      buffer.writeRESPBulk(word)
      buffer.writeRESPBulk(text)
      arguments = buffer
    }
  }

  package init(name: String, source: String) {
    self.name = name
    self.source = source
    // Redis identifies cached scripts by SHA-1. It has no security purpose here.
    let digits = Array("0123456789abcdef")
    digest = String(
      Insecure.SHA1.hash(data: Array(source.utf8)).flatMap { byte in
        [digits[Int(byte >> 4)], digits[Int(byte & 15)]]
      })
    byDigest = Prefix("EVALSHA", digest, script: name)
    bySource = Prefix("EVAL", source, script: name)
  }

  /// Returns an `EVALSHA` command, which fails with `NOSCRIPT` if the script is not cached.
  package func byDigest(keys: [String], arguments: [RESPArgument]) -> RESPCommand {
    command(byDigest, keys: keys, arguments: arguments)
  }

  /// Returns an `EVAL` command, which also caches the script on the server.
  package func bySource(keys: [String], arguments: [RESPArgument]) -> RESPCommand {
    command(bySource, keys: keys, arguments: arguments)
  }

  private func command(
    _ start: Prefix, keys: [String], arguments: [RESPArgument]
  ) -> RESPCommand {
    var command = RESPCommand(
      start.name, prefix: start.arguments, count: 2,
      capacity: 16 + 64 * (keys.count + arguments.count))
    command.append(Int64(keys.count))
    for key in keys { command.append(key) }
    command.append(contentsOf: arguments)
    return command
  }
}
