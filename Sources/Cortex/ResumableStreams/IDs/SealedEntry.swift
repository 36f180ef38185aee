/// The name under which a streamed response is buffered in memory or Redis: 24 characters of
/// base64url, derived from the stream's encryption key.
package struct StreamName: Sendable, Hashable {
  let text: String
}

/// A keyed hash of the user who owns a stream.
package struct OwnerTag: Sendable, Hashable {
  let bytes: [UInt8]
}

/// A buffered server-sent event or end-of-stream marker, encrypted (sealed) with AES-GCM.
package struct SealedEntry: Sendable, Hashable {
  /// The bookkeeping bytes charged per entry.
  static let overhead = 64

  let number: UInt32
  let bytes: [UInt8]

  /// The bytes charged against the buffer limits.
  var cost: Int { bytes.count + Self.overhead }
}

/// The type of an entry, encrypted with its payload.
enum EntryKind: UInt8, Sendable {
  case event = 0
  /// The stream is complete.
  case end = 1
  /// The writer stopped before the stream was complete.
  case abandoned = 2
}
