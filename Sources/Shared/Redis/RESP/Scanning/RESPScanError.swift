/// A malformed Redis command or reply. The connection cannot be used afterwards.
package enum RESPScanError: Error, Sendable, Hashable {
  case multibulkLength
  case multibulkTooLong
  case bulkLength
  case bulkTooLong
  case bulkEnd
  case expectedBulk(UInt8)
  case inlineTooLong
  case unbalancedQuotes
  /// A byte that is not a reply type.
  case replyType(UInt8)
  /// An invalid length in a reply, or a streamed value.
  case replyLength

  /// The message, without `ERR Protocol error: `. For client errors it uses Redis's wording.
  package var detail: String {
    switch self {
    case .multibulkLength: "invalid multibulk length"
    case .multibulkTooLong: "too big mbulk count string"
    case .bulkLength: "invalid bulk length"
    case .bulkTooLong: "too big bulk count string"
    case .bulkEnd: "a bulk string does not end in CR LF"
    case .expectedBulk(let byte):
      // As `%c` prints it, but never a line break.
      "expected '$', got '\((0x20..<0x7F).contains(byte) ? String(UnicodeScalar(byte)) : " ")'"
    case .inlineTooLong: "too big inline request"
    case .unbalancedQuotes: "unbalanced quotes in request"
    case .replyType(let byte): "unknown reply type byte 0x\(String(byte, radix: 16))"
    case .replyLength: "invalid length in a reply"
    }
  }
}
