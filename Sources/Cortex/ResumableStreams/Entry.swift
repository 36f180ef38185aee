/// The name under which a streamed response is buffered in memory or Redis: 24 characters of
/// base64url, derived from the stream's secret.
package struct StreamName: Sendable, Hashable {
  let text: String
}

/// A keyed hash of the user who owns a stream.
package struct OwnerTag: Sendable, Hashable {
  let bytes: [UInt8]
}

/// A buffered server-sent event, or the marker that ends its stream.
package struct Entry: Sendable, Hashable {
  enum Kind: UInt8, Sendable {
    case event = 0
    /// The stream is complete.
    case end = 1
    /// The writer stopped before the stream was complete.
    case abandoned = 2
    /// Stands for a stored entry that failed to decrypt.
    case corrupt = 3
  }

  /// The bookkeeping bytes charged per entry, in addition to those that encryption adds.
  static let bookkeepingBytes = 64
  /// All bytes charged per entry in addition to its payload. They are the same in every store.
  static let overhead = bookkeepingBytes + StreamCipher.overhead

  let number: UInt32
  var kind = Kind.event
  let payload: [UInt8]

  /// The bytes charged against the buffer limits.
  var cost: Int { payload.count + Self.overhead }
}
