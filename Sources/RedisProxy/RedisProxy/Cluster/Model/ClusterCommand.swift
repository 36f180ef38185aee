import NIOCore
import Redis

/// A client's command, with its keys.
struct ClusterCommand {
  let bytes: ByteBuffer
  let entry: CommandTable.Entry
  let arguments: CommandArguments
  let keys: [ByteBuffer]

  init(_ bytes: ByteBuffer, entry: CommandTable.Entry) {
    self.bytes = bytes
    self.entry = entry
    arguments = CommandArguments(bytes)
    keys = entry.keys.find(in: arguments)
  }

  /// The slot of the first key. The node checks that the others have the same.
  var slot: Int { keys.first.map(HashSlot.of) ?? HashSlot.keyless }

  /// The approximate bytes of memory that it occupies until it has its reply.
  var memorySize: Int { bytes.readableBytes + 48 * arguments.count + 256 }

  /// The first argument in lowercase.
  var subcommand: String { arguments[1]?.lowercased() ?? "" }

  /// Whether the command table shows that the number of arguments is right.
  var hasValidArity: Bool {
    entry.arity < 0 ? arguments.count + entry.arity >= 0 : arguments.count == entry.arity
  }

  var blocks: Bool {
    entry.kind == .blocking || (entry.kind == .optionallyBlocking && arguments.contains("BLOCK"))
  }

  /// Encodes this command with other arguments.
  func encoded(with words: some Sequence<ByteBuffer>) -> ByteBuffer {
    RESPCommand(entry.name, arguments: words.map { .bytes($0) }).encoded
  }
}
