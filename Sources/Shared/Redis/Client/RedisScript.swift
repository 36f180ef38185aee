import Core
import Crypto
import NIOCore

/// A Lua script that a Redis server runs atomically, and the commands that invoke it.
///
/// ``RedisClient`` first sends only the script's SHA-1 digest (`EVALSHA`), and sends the source
/// (`EVAL`) if the server has not cached it.
package struct RedisScript: Sendable {
  /// A name for messages and metrics, such as `acquire`.
  package let name: String
  package let source: String
  /// The hexadecimal SHA-1 digest of the source, for `EVALSHA`.
  package let digest: String
  private let evalSHAPrefix: Prefix
  private let evalPrefix: Prefix

  /// The start of `EVAL` or `EVALSHA`, encoded once because it is the same for every call.
  private struct Prefix: Sendable {
    /// Identifies the call in error messages, such as `EVALSHA acquire`.
    let displayName: String
    /// Two bulk strings: the command name, and the digest or the source.
    let encodedArguments: ByteBuffer

    init(_ commandName: String, _ digestOrSource: String, scriptName: String) {
      displayName = "\(commandName) \(scriptName)"
      var buffer = ByteBuffer()
      buffer.writeRESPBulk(commandName)
      buffer.writeRESPBulk(digestOrSource)
      encodedArguments = buffer
    }
  }

  package init(name: String, source: String) {
    self.name = name
    self.source = source
    // Redis identifies cached scripts by SHA-1. It has no security purpose here.
    digest = Insecure.SHA1.hash(data: Array(source.utf8)).hexString
    evalSHAPrefix = Prefix("EVALSHA", digest, scriptName: name)
    evalPrefix = Prefix("EVAL", source, scriptName: name)
  }

  /// Returns an `EVALSHA` command, which fails with `NOSCRIPT` if the script is not cached.
  package func evalSHACommand(keys: [String], arguments: [RESPArgument]) -> RESPCommand {
    command(evalSHAPrefix, keys: keys, arguments: arguments)
  }

  /// Returns an `EVAL` command, which also caches the script on the server.
  package func evalCommand(keys: [String], arguments: [RESPArgument]) -> RESPCommand {
    command(evalPrefix, keys: keys, arguments: arguments)
  }

  /// Appends the key count, keys and arguments. The capacity is an estimate of 64 bytes for each.
  private func command(
    _ prefix: Prefix, keys: [String], arguments: [RESPArgument]
  ) -> RESPCommand {
    var command = RESPCommand(
      prefix.displayName, prefix: prefix.encodedArguments, count: 2,
      capacity: 16 + 64 * (keys.count + arguments.count))
    command.append(Int64(keys.count))
    for key in keys { command.append(key) }
    command.append(contentsOf: arguments)
    return command
  }
}
