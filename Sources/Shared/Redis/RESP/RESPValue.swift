package import NIOCore

/// One value of the Redis serialization protocol, in either of its versions.
///
/// Payloads of bulk strings are slices of the buffer they arrived in: keeping one keeps that
/// whole buffer, so copy what outlives the reply. Text in lines (simple strings and errors) is
/// UTF-8; bytes that are not are replaced by U+FFFD.
///
/// Equality is that of the parts, so a `double` that is not a number differs from itself, and
/// maps and sets compare in the order in which they were sent.
///
/// Protocol: https://github.com/redis/redis-specifications/blob/master/protocol/RESP3.md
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
  /// `(123…`: decimal digits, perhaps behind a sign.
  case bigNumber(String)
  /// `!21`: an error that may hold any bytes; its first word is its code.
  case bulkError(ByteBuffer)
  /// `=15`: a text that says in three bytes how to show it.
  case verbatim(RESPTextFormat, ByteBuffer)
  /// `%2`: entries in the order sent, repeated keys included.
  case map([RESPMapEntry])
  /// `~2`: elements in the order sent, repeated ones included.
  case set([RESPValue])
  /// `>3`: sent by the server on its own account, never the answer to a command.
  case push([RESPValue])
  /// `|1`: a value with attributes in front. Only from parsers told to attach them.
  indirect case attributed([RESPMapEntry], RESPValue)

  /// The value as text: simple, bulk and verbatim strings (UTF-8, repaired) and big numbers.
  package var string: String? {
    switch self {
    case .simpleString(let text), .bigNumber(let text): text
    case .bulkString(let bytes), .verbatim(_, let bytes): String(buffer: bytes)
    case .attributed(_, let value): value.string
    default: nil
    }
  }

  /// The payload of a bulk or verbatim string, not copied.
  package var bytes: ByteBuffer? {
    switch self {
    case .bulkString(let bytes), .verbatim(_, let bytes): bytes
    case .attributed(_, let value): value.bytes
    default: nil
    }
  }

  /// The value as a number: an integer, or a string that is one in decimal digits.
  package var integer: Int64? {
    switch self {
    case .integer(let number): number
    case .simpleString(let text), .bigNumber(let text): Int64(text)
    case .bulkString(let bytes): Int64(String(buffer: bytes))
    case .attributed(_, let value): value.integer
    default: nil
    }
  }

  /// The elements of an array, a set or a push message.
  package var array: [RESPValue]? {
    switch self {
    case .array(let elements), .set(let elements), .push(let elements): elements
    case .attributed(_, let value): value.array
    default: nil
    }
  }

  /// The entries of a map, or of an array that lists keys and values in turn as version 2 does.
  package var entries: [RESPMapEntry]? {
    switch self {
    case .map(let entries): entries
    case .array(let elements) where elements.count.isMultiple(of: 2):
      stride(from: 0, to: elements.count, by: 2).map {
        RESPMapEntry(key: elements[$0], value: elements[$0 + 1])
      }
    case .attributed(_, let value): value.entries
    default: nil
    }
  }

  /// The first value under a text key of a map (or a version 2 list of keys and values).
  package subscript(key: String) -> RESPValue? {
    entries?.first { $0.key.string == key }?.value
  }

  /// The whole text of an error, simple or bulk, its code in front.
  package var error: String? {
    switch self {
    case .simpleError(let text): text
    case .bulkError(let bytes): String(buffer: bytes)
    case .attributed(_, let value): value.error
    default: nil
    }
  }

  /// The first word of an error, `WRONGTYPE` say; `ERR` where the server gives no reason.
  package var errorCode: String? {
    error.map { text in String(text.prefix { $0 != " " }) }
  }

  package var isNull: Bool {
    switch self {
    case .null: true
    case .attributed(_, let value): value.isNull
    default: false
    }
  }
}

/// One key and its value in a map or among attributes.
package struct RESPMapEntry: Sendable, Hashable {
  package var key: RESPValue
  package var value: RESPValue

  package init(key: RESPValue, value: RESPValue) {
    self.key = key
    self.value = value
  }
}

/// The three bytes in front of a verbatim string that say how to show it.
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
  /// A verbatim string from its payload, `txt:` in front; nil if there is no such prefix.
  init?(verbatim payload: ByteBuffer) {
    var text = payload
    guard
      let (first, second, third, colon) = text.readMultipleIntegers(
        as: (UInt8, UInt8, UInt8, UInt8).self), colon == UInt8(ascii: ":")
    else { return nil }
    self = .verbatim(RESPTextFormat(first: first, second: second, third: third), text)
  }
}

/// The protocol version that a peer speaks.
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
