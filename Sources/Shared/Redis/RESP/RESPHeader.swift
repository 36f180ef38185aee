import Core
import NIOCore

/// The parsed first line of a value in RESP, the Redis protocol. An aggregate is a value that
/// contains others, such as an array; a payload is the bytes that follow a length.
enum RESPHeader {
  /// The line was the whole value.
  case value(RESPValue)
  case payload(RESPPayloadKind, length: Int)
  /// `$?`: chunks follow.
  case streamedString
  /// A nil count means that elements follow until an end marker.
  case aggregate(RESPAggregateKind, count: Int?)
  /// `;4`: one chunk of a streamed string; the one of length 0 ends it.
  case chunk(length: Int)
  /// `.`: the end of a streamed aggregate.
  case end
}

enum RESPPayloadKind: Hashable {
  case string
  case error
  case verbatim
  case chunk
}

enum RESPAggregateKind: Hashable {
  case array
  case set
  case push
  case map
  case attribute

  /// The number of values per counted element: 2 for a key and its value.
  var valuesPerElement: Int { self == .map || self == .attribute ? 2 : 1 }
}

extension RESPHeader {
  /// Parses the first `length` bytes of `line`, which exclude the CR LF. `offset` is the position
  /// in the stream, for errors.
  init(line: ByteBuffer, length: Int, at offset: Int64) throws(RESPError) {
    let span = line.readableBytesUInt8Span.extracting(first: length)
    guard let type = span.indices.isEmpty ? nil : span[0] else {
      throw RESPError(.unknownType, at: offset, "an empty line is not a value")
    }
    var text: String {
      line.getString(at: line.readerIndex + 1, length: length - 1) ?? ""
    }
    switch type {
    case UInt8(ascii: "+"): self = .value(.simpleString(text))
    case UInt8(ascii: "-"): self = .value(.simpleError(text))
    case UInt8(ascii: ":"):
      guard let number = Int64(resp: span) else {
        throw RESPError(.malformed, at: offset, "':' needs a 64-bit decimal integer")
      }
      self = .value(.integer(number))
    case UInt8(ascii: "$"):
      switch try RESPLength(span, at: offset) {
      case .exactly(let length): self = .payload(.string, length: length)
      case .null: self = .value(.null)
      case .streamed: self = .streamedString
      }
    case UInt8(ascii: "*"):
      let length = try RESPLength(span, at: offset)
      self =
        length == .null
        ? .value(.null) : .aggregate(.array, count: try length.countOrStreamed(type, at: offset))
    case UInt8(ascii: "%"): self = try .aggregate(.map, span, at: offset)
    case UInt8(ascii: "~"): self = try .aggregate(.set, span, at: offset)
    case UInt8(ascii: ">"): self = try .aggregate(.push, span, at: offset)
    case UInt8(ascii: "|"): self = try .aggregate(.attribute, span, at: offset)
    case UInt8(ascii: "!"): self = try .payload(.error, span, at: offset)
    case UInt8(ascii: "="): self = try .payload(.verbatim, span, at: offset)
    case UInt8(ascii: ";"):
      self = .chunk(length: try RESPLength(span, at: offset).exact(type, at: offset))
    case UInt8(ascii: "."):
      guard length == 1 else {
        throw RESPError(.malformed, at: offset, "'.' must be alone on its line")
      }
      self = .end
    default: self = .value(try RESPValue(scalar: type, span, text: text, at: offset))
    }
  }

  /// Rejects an unknown type byte without waiting for the end of the line.
  static func checkType(of line: ByteBuffer, at offset: Int64) throws(RESPError) {
    guard let type = line.getInteger(at: line.readerIndex, as: UInt8.self) else { return }
    guard "+-:$*_,#!=(%~>|;.".utf8.contains(type) else { throw .unknownType(type, at: offset) }
  }

  private static func aggregate(
    _ kind: RESPAggregateKind, _ line: Span<UInt8>, at offset: Int64
  ) throws(RESPError) -> RESPHeader {
    .aggregate(kind, count: try RESPLength(line, at: offset).countOrStreamed(line[0], at: offset))
  }

  private static func payload(
    _ kind: RESPPayloadKind, _ line: Span<UInt8>, at offset: Int64
  ) throws(RESPError) -> RESPHeader {
    .payload(kind, length: try RESPLength(line, at: offset).exact(line[0], at: offset))
  }
}

extension RESPError {
  fileprivate static func unknownType(_ byte: UInt8, at offset: Int64) -> RESPError {
    RESPError(.unknownType, at: offset, "unknown type byte 0x\(String(byte, radix: 16))")
  }
}
extension RESPValue {
  /// Parses a single-line RESP3 value: null, boolean, double or big number. `line` includes the
  /// type byte and `text` does not.
  fileprivate init(
    scalar type: UInt8, _ line: Span<UInt8>, text: @autoclosure () -> String, at offset: Int64
  ) throws(RESPError) {
    switch type {
    case UInt8(ascii: "_"):
      guard line.count == 1 else {
        throw RESPError(.malformed, at: offset, "'_' must be alone on its line")
      }
      self = .null
    case UInt8(ascii: "#"):
      guard line.count == 2, line[1] == UInt8(ascii: "t") || line[1] == UInt8(ascii: "f") else {
        throw RESPError(.malformed, at: offset, "'#' needs t or f")
      }
      self = .boolean(line[1] == UInt8(ascii: "t"))
    case UInt8(ascii: ","):
      guard let number = Double(resp: text()) else {
        throw RESPError(.malformed, at: offset, "',' needs a decimal number, inf, -inf or nan")
      }
      self = .double(number)
    case UInt8(ascii: "("):
      let digits = text()
      guard digits.isDecimalInteger else {
        throw RESPError(.malformed, at: offset, "'(' needs decimal digits")
      }
      self = .bigNumber(digits)
    default: throw .unknownType(type, at: offset)
    }
  }
}

extension Double {
  fileprivate init?(resp text: String) {
    switch text {
    case "inf", "+inf": self = .infinity
    case "-inf": self = -.infinity
    // Some C libraries print a signed NaN, and so do servers built with them.
    case "nan", "-nan": self = .nan
    default:
      // The standard library would also take hexadecimal digits and longer names.
      let allowed = text.utf8.allSatisfy { "0123456789.-+eE".utf8.contains($0) }
      guard allowed else { return nil }
      self.init(text)
    }
  }
}

extension String {
  fileprivate var isDecimalInteger: Bool {
    var digits = utf8[...]
    if digits.first == UInt8(ascii: "-") || digits.first == UInt8(ascii: "+") {
      digits.removeFirst()
    }
    return !digits.isEmpty
      && digits.allSatisfy(\.isASCIIDigit)
  }
}
