package import NIOCore

/// A Redis command, whose arguments are encoded in RESP (the wire protocol) as they are appended.
///
/// The description omits the arguments, because they may be secrets.
package struct RESPCommand: Sendable, Hashable, CustomStringConvertible {
  /// The command's name, for error messages.
  package let name: String
  /// The number of arguments, including the name.
  package private(set) var count: Int
  private var arguments: ByteBuffer

  package init(_ name: String, _ arguments: RESPArgument...) {
    self.init(name, arguments: arguments)
  }

  /// Creates a command and reserves `capacity` bytes for its arguments.
  package init(_ name: String, arguments: [RESPArgument], capacity: Int = 64) {
    self.name = name
    self.count = 1
    self.arguments = ByteBuffer()
    self.arguments.reserveCapacity(capacity + name.utf8.count + 8)
    self.arguments.writeRESPBulk(name)
    append(contentsOf: arguments)
  }

  /// Creates a command from `count` encoded bulk strings, the first of which is the command's name.
  /// Reserves `capacity` bytes for further arguments.
  package init(_ name: String, prefix: ByteBuffer, count: Int, capacity: Int) {
    self.name = name
    self.count = count
    self.arguments = ByteBuffer()
    self.arguments.reserveCapacity(prefix.readableBytes + capacity)
    self.arguments.writeImmutableBuffer(prefix)
  }

  package mutating func append(_ argument: String) {
    count += 1
    arguments.writeRESPBulk(argument)
  }

  package mutating func append(_ argument: ByteBuffer) {
    count += 1
    arguments.writeRESPBulk(argument)
  }

  package mutating func append(_ argument: Int64) {
    count += 1
    arguments.writeRESPBulk(argument)
  }

  package mutating func append(_ argument: RESPArgument) {
    switch argument {
    case .string(let text): append(text)
    case .bytes(let bytes): append(bytes)
    case .integer(let number): append(number)
    }
  }

  package mutating func append(contentsOf arguments: [RESPArgument]) {
    for argument in arguments { append(argument) }
  }

  /// The encoded size in bytes.
  package var encodedLength: Int {
    arguments.readableBytes + 3 + Int64(count).decimalDigits
  }

  /// The whole command in a new buffer.
  package var encoded: ByteBuffer {
    var buffer = ByteBufferAllocator().buffer(capacity: encodedLength)
    write(into: &buffer)
    return buffer
  }

  /// Appends the whole command, an array of bulk strings.
  package func write(into buffer: inout ByteBuffer) {
    buffer.writeRESPHeader(UInt8(ascii: "*"), Int64(count))
    buffer.writeImmutableBuffer(arguments)
  }

  package var description: String { "\(name) (\(count - 1) arguments)" }
}

/// One argument of a command. Servers see all of them as bytes.
package enum RESPArgument: Sendable, Hashable {
  case string(String)
  case bytes(ByteBuffer)
  /// Sent in decimal digits.
  case integer(Int64)
}

extension RESPArgument: ExpressibleByStringInterpolation, ExpressibleByIntegerLiteral {
  package init(stringLiteral value: String) {
    self = .string(value)
  }

  package init(integerLiteral value: Int64) {
    self = .integer(value)
  }
}
