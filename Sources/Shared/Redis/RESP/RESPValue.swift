package import NIOCore

/// A value in the Redis protocol (RESP2 or RESP3), such as the reply to a command.
///
/// Bulk strings are slices that retain the whole receive buffer, so copy any that outlive the
/// reply. Invalid UTF-8 in simple strings and errors is replaced by U+FFFD.
///
/// Equality is structural: NaN differs from itself, and the order of maps and sets matters.
///
/// See https://github.com/redis/redis-specifications/blob/master/protocol/RESP3.md.
package enum RESPValue: Sendable, Hashable {
  /// `+OK`: a short text without line breaks.
  case simpleString(String)
  /// `-WRONGTYPE …`: an error whose first word is its code.
  case simpleError(String)
  /// `:42`
  case integer(Int64)
  /// `$3`: any bytes. A streamed string (`$?`) arrives as one of these, joined.
  case bulkString(ByteBuffer)
  /// `*2`, also when streamed (`*?`).
  case array([RESPValue])
  /// `_`, and the two nulls of version 2: `$-1` and `*-1`.
  case null
  /// `,1.5`, `,inf`, `,-inf`, `,nan`
  case double(Double)
  /// `#t` or `#f`
  case boolean(Bool)
  /// `(123…`: decimal digits, with an optional sign.
  case bigNumber(String)
  /// `!21`: an error that may hold any bytes; its first word is its code.
  case bulkError(ByteBuffer)
  /// `=15`: text with a three-byte format, such as `txt`.
  case verbatim(RESPTextFormat, ByteBuffer)
  /// `%2`: entries in the order sent, repeated keys included.
  case map([RESPMapEntry])
  /// `~2`: elements in the order sent, repeated ones included.
  case set([RESPValue])
  /// `>3`: an out-of-band message, never the reply to a command.
  case push([RESPValue])

  /// The value as text: simple, bulk and verbatim strings (UTF-8, repaired) and big numbers.
  package var string: String? {
    switch self {
    case .simpleString(let text), .bigNumber(let text): text
    case .bulkString(let bytes), .verbatim(_, let bytes): String(buffer: bytes)
    default: nil
    }
  }

  /// The payload of a bulk or verbatim string, not copied.
  package var bytes: ByteBuffer? {
    switch self {
    case .bulkString(let bytes), .verbatim(_, let bytes): bytes
    default: nil
    }
  }

  /// The value as a number: an integer, or a string that is one in decimal digits.
  package var integer: Int64? {
    switch self {
    case .integer(let number): number
    case .simpleString(let text), .bigNumber(let text): Int64(text)
    case .bulkString(let bytes): Int64(String(buffer: bytes))
    default: nil
    }
  }

  /// The elements of an array, a set or a push message.
  package var array: [RESPValue]? {
    switch self {
    case .array(let elements), .set(let elements), .push(let elements): elements
    default: nil
    }
  }

  /// The entries of a map, or of a RESP2 array of alternating keys and values.
  package var entries: [RESPMapEntry]? {
    switch self {
    case .map(let entries): entries
    case .array(let elements) where elements.count.isMultiple(of: 2):
      stride(from: 0, to: elements.count, by: 2).map {
        RESPMapEntry(key: elements[$0], value: elements[$0 + 1])
      }
    default: nil
    }
  }

  /// The first value for a text key in ``entries``.
  package subscript(key: String) -> RESPValue? {
    entries?.first { $0.key.string == key }?.value
  }

  /// The text of a simple or bulk error, including its code.
  package var error: String? {
    switch self {
    case .simpleError(let text): text
    case .bulkError(let bytes): String(buffer: bytes)
    default: nil
    }
  }

  /// The first word of an error, such as `WRONGTYPE` or the generic `ERR`.
  package var errorCode: String? {
    error.map { text in String(text.prefix { $0 != " " }) }
  }

  package var isNull: Bool { if case .null = self { true } else { false } }
}

/// One key and its value in a map.
package struct RESPMapEntry: Sendable, Hashable {
  package var key: RESPValue
  package var value: RESPValue

  package init(key: RESPValue, value: RESPValue) {
    self.key = key
    self.value = value
  }
}

/// The three-byte format of a verbatim string.
package struct RESPTextFormat: Sendable, Hashable {
  let first: UInt8
  let second: UInt8
  let third: UInt8

  /// Plain text.
  package static let text = RESPTextFormat(first: 0x74, second: 0x78, third: 0x74)
  /// Markdown.
  package static let markdown = RESPTextFormat(first: 0x6D, second: 0x6B, third: 0x64)
}

extension RESPValue {
  /// Parses a verbatim string's payload. Returns nil without a format prefix such as `txt:`.
  init?(verbatim payload: ByteBuffer) {
    var text = payload
    guard
      let (first, second, third, colon) = text.readMultipleIntegers(
        as: (UInt8, UInt8, UInt8, UInt8).self), colon == UInt8(ascii: ":")
    else { return nil }
    self = .verbatim(RESPTextFormat(first: first, second: second, third: third), text)
  }
}

/// A version of the protocol.
package enum RESPVersion: Int, Sendable, Hashable {
  case two = 2
  case three = 3
}

extension RESPValue: ExpressibleByStringLiteral, ExpressibleByIntegerLiteral,
  ExpressibleByArrayLiteral
{
  /// A bulk string.
  package init(stringLiteral value: String) {
    self = .bulkString(ByteBuffer(string: value))
  }

  package init(integerLiteral value: Int64) {
    self = .integer(value)
  }

  package init(arrayLiteral elements: RESPValue...) {
    self = .array(elements)
  }
}
