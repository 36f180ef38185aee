/// The ID of a server-sent event, sent in its `id:` line and returned in `Last-Event-ID`.
///
/// It is 76 characters of base64url: a version byte, the stream's identifier (12 bytes) and key
/// (32), the event number (4, big-endian) and a truncated HMAC (8) under a key derived from both.
/// The HMAC distinguishes a malformed ID from an unknown stream without a store lookup.
///
/// An ID is a secret: it lets the stream's owner decrypt the stream.
struct EventID: Sendable, Hashable {
  static let version: UInt8 = 1
  /// The length of an ID in characters.
  static let length = 76

  let secret: StreamSecret
  /// Starts at 1; 0 is the position before the first event.
  let number: UInt32

  /// Parses an ID. Returns nil if it is malformed.
  init?(_ text: String) {
    guard text.utf8.count == Self.length, let bytes = [UInt8](base64URL: text),
      bytes[0] == Self.version
    else { return nil }
    let identifierEnd = 1 + StreamSecret.identifierLength
    let keyEnd = identifierEnd + StreamSecret.keyLength
    let numberEnd = keyEnd + 4
    secret = StreamSecret(
      identifier: Array(bytes[1..<identifierEnd]), key: Array(bytes[identifierEnd..<keyEnd]))
    number = bytes[keyEnd..<numberEnd].reduce(0) { $0 << 8 | UInt32($1) }
    let checksum = Array(bytes[numberEnd...])
    guard StreamCipher(secret).checksum(of: number) == checksum else { return nil }
  }
}

extension EventID: CustomStringConvertible {
  /// Omits the secret.
  var description: String { "event \(number) of a stream" }
}

extension UInt32 {
  var bigEndianBytes: [UInt8] {
    [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: self >> $0) }
  }
}
