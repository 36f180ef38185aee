package import NIOCore
import Redis

/// A client's command, with its keys.
package struct ClusterCommand {
  package let bytes: ByteBuffer
  package let entry: CommandInfo
  package let kind: CommandKind
  package let arguments: CommandArguments
  package let keys: [ByteBuffer]

  package init(_ bytes: ByteBuffer, entry: CommandInfo) {
    self.bytes = bytes
    self.entry = entry
    let arguments = CommandArguments(bytes)
    self.arguments = arguments
    kind = CommandKind(entry, arguments, handlesSetInfo: true)
    keys = entry.keys(in: arguments)
  }

  /// The slot of the first key.
  package var slot: Int { keys.first.map(HashSlot.of) ?? HashSlot.keyless }

  package var spansSlots: Bool { keys.count > 1 && Set(keys.map(HashSlot.of)).count > 1 }

  /// The approximate bytes of memory that it occupies until it has its reply.
  package var memorySize: Int { bytes.readableBytes + 48 * arguments.count + 256 }

  /// The first argument in lowercase.
  package var subcommand: String { arguments[1]?.lowercased() ?? "" }

  /// Whether the command table shows that the number of arguments is right.
  package var hasValidArity: Bool {
    entry.arity < 0 ? arguments.count + entry.arity >= 0 : arguments.count == entry.arity
  }

  package var blocks: Bool {
    entry.kind == .blocking || (entry.kind == .optionallyBlocking && arguments.contains("BLOCK"))
  }

  /// Encodes this command with other arguments.
  package func encoded(with words: some Sequence<ByteBuffer>) -> ByteBuffer {
    RESPCommand(entry.name, arguments: words.map { .bytes($0) }).encoded
  }
}
