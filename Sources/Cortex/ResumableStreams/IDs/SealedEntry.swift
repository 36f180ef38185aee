/// What a store calls a stream: 24 characters of base64url, derived from the stream's secret.
package struct StreamName: Sendable, Hashable {
  let text: String
}

/// A keyed hash of the user whom a stream belongs to.
package struct OwnerTag: Sendable, Hashable {
  let bytes: [UInt8]
}

/// One event, or the end, as stores see it.
package struct SealedEntry: Sendable, Hashable {
  /// What a store counts for an entry beside its bytes.
  static let overhead = 64

  let number: UInt32
  let bytes: [UInt8]

  /// What it costs to keep.
  var cost: Int { bytes.count + Self.overhead }
}

/// What an entry says; sealed with its payload.
enum EntryKind: UInt8, Sendable {
  case event = 0
  /// The stream is complete.
  case end = 1
  /// The writer stopped before the stream was complete.
  case abandoned = 2
}
