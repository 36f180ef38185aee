/// Input that is not valid RESP (the Redis protocol) or exceeds the parser's limits.
///
/// The next value's boundary is unknown after this error, so close the connection.
package struct RESPError: Error, Sendable, Hashable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    /// The first byte of a value is none of the protocol's types.
    case unknownType
    /// A line or a payload does not end in CR LF.
    case missingTerminator
    /// A length, count, number, boolean or format is invalid.
    case malformed
    /// A type is not allowed here, such as a chunk outside a streamed string.
    case misplaced
    /// One of the ``RESPLimits`` is exceeded.
    case limitExceeded
  }

  package let kind: Kind
  /// The byte offset of the invalid value from the start of the stream.
  package let offset: Int64
  package let detail: String

  package init(_ kind: Kind, at offset: Int64, _ detail: String) {
    self.kind = kind
    self.offset = offset
    self.detail = detail
  }

  package var description: String { "RESP: \(detail) (at byte \(offset))" }
}
