import NIOCore
import Redis
import RedisCommands

/// Buffers the bytes that a client has sent and finds the next command in them.
///
/// A command can be removed only with the ``Complete`` token that ``peek()`` returns. A command
/// that is too large to buffer is streamed in chunks. Memory use stays within about twice the
/// unread bytes, however long the pipeline is.
struct CommandBuffer {
  /// Incomplete commands above this size in bytes are streamed while they arrive.
  static let largeCommandSize = 64 << 10
  /// The socket is not read while this many bytes are buffered.
  static let limit = 128 << 10
  /// Slices above this size may still be in use when more bytes arrive.
  private static let sharedSliceSize = 16 << 10

  enum Peeked {
    case incomplete
    case complete(Complete)
    /// The start of a large command, with the position of its name.
    case large(name: Range<Int>)
  }

  /// A token for a command that has fully arrived. It is valid until the buffer changes.
  struct Complete {
    /// The position of the command's name.
    let name: Range<Int>
    fileprivate let length: Int
  }

  private var bytes = ByteBuffer()
  /// A telnet-style command that was removed from `bytes` and converted to a RESP array.
  private var inlineCommand: ByteBuffer?
  private var scanner = RESPCommandScanner()
  /// Whether no slice shares the storage of `bytes`, so that appending does not copy it.
  private var isExclusive = false
  /// Whether part of the next command has already been forwarded.
  private(set) var isStreaming = false

  var count: Int { bytes.readableBytes + (inlineCommand?.readableBytes ?? 0) }
  var isFull: Bool { count >= Self.limit }

  mutating func append(_ chunk: ByteBuffer) {
    guard bytes.readableBytes > 0 else {
      bytes = chunk
      isExclusive = false
      return
    }
    if !isExclusive {
      var copy = ByteBuffer()
      copy.reserveCapacity(bytes.readableBytes + chunk.readableBytes)
      copy.writeImmutableBuffer(bytes)
      bytes = copy
      isExclusive = true
    } else if bytes.readerIndex > max(4096, bytes.readableBytes) {
      bytes.discardReadBytes()
    }
    bytes.writeImmutableBuffer(chunk)
  }

  mutating func clear() { self = CommandBuffer() }

  /// Releases an empty buffer, so that NIO can reuse it for the next read.
  mutating func releaseIfEmpty() { if bytes.readableBytes == 0 { bytes = ByteBuffer() } }

  /// The allocated size in bytes.
  var capacity: Int { bytes.capacity }

  /// Scans the next command without removing it. Repeated calls do not scan the same bytes again.
  mutating func peek() throws(RESPScanError) -> Peeked {
    while true {
      switch try scan() {
      case .command: return .complete(Complete(name: scanner.name, length: scanner.length))
      case .inline: try convertInlineCommand()
      case .empty:
        bytes.moveReaderIndex(forwardBy: scanner.length)
        scanner.reset()
      case .incomplete:
        let available = bytes.readableBytes
        guard available > Self.largeCommandSize else { return .incomplete }
        if scanner.hasName(in: available) { return .large(name: scanner.name) }
        // This is enough for any inline command and any command name.
        if available >= Self.limit { throw .bulkTooLong }
        return .incomplete
      }
    }
  }

  private mutating func scan() throws(RESPScanError) -> RESPCommandScanner.Step {
    if let inlineCommand {
      try Self.scan(&scanner, inlineCommand)
    } else {
      try Self.scan(&scanner, bytes)
    }
  }

  private static func scan(
    _ scanner: inout RESPCommandScanner, _ bytes: borrowing ByteBuffer
  ) throws(RESPScanError) -> RESPCommandScanner.Step {
    try scanner.scan(bytes.readableBytesUInt8Span)
  }

  private mutating func convertInlineCommand() throws(RESPScanError) {
    let length = scanner.length
    scanner.reset()
    guard let line = bytes.readSlice(length: length) else { return }
    let words = try InlineCommand.words(line.readableBytesUInt8Span)
    if !words.isEmpty { inlineCommand = InlineCommand.encode(words) }
  }

  /// Returns the index of a command's entry in `table`.
  func index(in table: CommandTable, _ name: Range<Int>) -> Int {
    if let inlineCommand { return table.index(inlineCommand.readableBytesUInt8Span, name) }
    return table.index(bytes.readableBytesUInt8Span, name)
  }

  /// Returns the name and arguments of a command.
  ///
  /// - Parameter command: Nil for a large command, of which only the complete arguments are
  ///   returned.
  func words(of command: Complete?) -> CommandArguments { CommandArguments(bytes(of: command)) }

  /// Returns a command as a RESP array, without removing it.
  func bytes(of command: Complete?) -> ByteBuffer {
    inlineCommand ?? bytes.slice(offsets: 0..<(command?.length ?? bytes.readableBytes))
  }

  /// Removes and returns the next command.
  mutating func take(_ command: Complete) -> ByteBuffer {
    scanner.reset()
    if let inlineCommand {
      self.inlineCommand = nil
      return inlineCommand
    }
    guard let slice = bytes.readSlice(length: command.length) else {
      preconditionFailure("a command token was used twice")
    }
    if command.length > Self.sharedSliceSize { isExclusive = false }
    return slice
  }

  /// Starts to forward the next command in chunks.
  mutating func beginStreaming() { isStreaming = true }

  /// Removes the next chunk of the streamed command. The last chunk ends the streaming.
  mutating func takeChunk() throws(RESPScanError) -> ByteBuffer? {
    isExclusive = false
    if try Self.scan(&scanner, bytes) == .command {
      isStreaming = false
      let length = scanner.length
      scanner.reset()
      return bytes.readSlice(length: length)
    }
    let count = scanner.forwardable(of: bytes.readableBytes)
    guard count > 0 else { return nil }
    scanner.drop(count)
    return bytes.readSlice(length: count)
  }
}
