/// Finds the end of a Redis command without allocating its arguments, so a proxy can forward it.
///
/// Pass the bytes from the start of the command; with more bytes it resumes where it stopped. It
/// accepts what Redis accepts, including the limits, except that every header and argument must end
/// in CR LF: a proxy and its server must never disagree about where a command ends. Errors use
/// Redis's wording (`processMultibulkBuffer` in `src/networking.c`).
package struct RESPCommandScanner: Sendable, Hashable {
  package enum Step: Sendable, Hashable {
    /// More bytes are needed.
    case incomplete
    /// ``length`` bytes are a command.
    case command
    /// ``length`` bytes are an inline command, including the line terminator.
    case inline
    /// ``length`` bytes can be skipped: an empty line, `*0` or `*-1`.
    case empty
  }

  /// The maximum number of arguments.
  package static let maximumArguments = 1 << 20
  /// The maximum size of an argument in bytes (`proto-max-bulk-len`).
  package static let maximumBulkLength = 512 << 20
  /// The longest line (`PROTO_INLINE_MAX_SIZE`).
  package static let maximumLineLength = 64 << 10

  /// The size of the command in bytes as far as it is known. It can exceed the bytes received.
  package private(set) var length = 0
  /// The number of arguments whose length is not known yet.
  package private(set) var argumentsLeft = 0
  /// The number of arguments, including the name.
  package private(set) var argumentCount = 0
  /// The position of the command's name.
  package private(set) var name = 0..<0

  private var isStarted = false
  private var isInBulk = false

  package init() {}

  /// Prepares for the next command.
  package mutating func reset() { self = RESPCommandScanner() }

  /// Whether the name can be read from the bytes given so far.
  package func hasName(in available: Int) -> Bool {
    isStarted && name.upperBound > 0 && name.upperBound <= available
  }

  /// Records that `count` leading bytes were forwarded and removed. The last two bytes before
  /// ``length`` must stay.
  package mutating func drop(_ count: Int) { length -= count }

  /// Bytes that can be forwarded before the command is complete.
  package func forwardable(of available: Int) -> Int { max(0, min(available, length - 2)) }

  package mutating func scan(_ bytes: Span<UInt8>) throws(RESPScanError) -> Step {
    if !isStarted {
      guard !bytes.isEmpty else { return .incomplete }
      guard bytes[0] == UInt8(ascii: "*") else { return try scanInline(bytes) }
      guard
        let (count, end) = try RESPNumber.read(
          bytes, from: 1, tooLong: .multibulkTooLong, invalid: .multibulkLength)
      else { return .incomplete }
      guard count <= Self.maximumArguments else { throw .multibulkLength }
      isStarted = true
      length = end
      argumentsLeft = max(0, count)
      argumentCount = argumentsLeft
      if argumentsLeft == 0 { return .empty }
    }
    return try scanArguments(bytes) ? .command : .incomplete
  }

  private mutating func scanArguments(_ bytes: Span<UInt8>) throws(RESPScanError) -> Bool {
    let available = bytes.count
    while true {
      if isInBulk {
        guard length <= available else { return false }
        guard bytes[length - 2] == 0x0D, bytes[length - 1] == 0x0A else { throw .bulkEnd }
        isInBulk = false
      }
      if argumentsLeft == 0 { return true }
      guard length < available else { return false }
      guard bytes[length] == UInt8(ascii: "$") else { throw .expectedBulk(bytes[length]) }
      guard
        let (count, end) = try RESPNumber.read(
          bytes, from: length + 1, tooLong: .bulkTooLong, invalid: .bulkLength)
      else { return false }
      guard count >= 0, count <= Self.maximumBulkLength else { throw .bulkLength }
      if argumentsLeft == argumentCount { name = end..<end + count }
      length = end + count + 2
      argumentsLeft -= 1
      isInBulk = true
    }
  }

  private mutating func scanInline(_ bytes: Span<UInt8>) throws(RESPScanError) -> Step {
    var index = length
    while index < bytes.count {
      if bytes[index] == 0x0A {
        length = index + 1
        let text = index > 0 && bytes[index - 1] == 0x0D ? index - 1 : index
        return text == 0 ? .empty : .inline
      }
      index += 1
    }
    guard index <= Self.maximumLineLength else { throw .inlineTooLong }
    length = index
    return .incomplete
  }
}
