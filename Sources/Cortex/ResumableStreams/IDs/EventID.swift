/// The id of one event of a stream, as it stands in its `id:` line and comes back in
/// `Last-Event-ID`: all that is needed to continue behind the event.
///
/// 76 characters of base64url: a version byte, the stream's identifier (12 bytes) and key (32), the
/// event's number (4, big-endian) and a check (8), which is an HMAC of all the rest under a key
/// that the stream's gives. So what is not an id is told from one whose stream nobody knows (any
/// more), without asking anyone.
///
/// Whoever has an id can read the stream from the store if they are also its owner: it is a secret.
struct EventID: Sendable, Hashable {
  static let version: UInt8 = 1
  /// Characters of every id.
  static let length = 76

  let secret: StreamSecret
  /// Counted from one; zero stands before the first event.
  let number: UInt32

  /// - Returns: nil for a text that is not an id.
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
    let check = Array(bytes[numberEnd...])
    guard StreamCipher(secret).check(of: number) == check else { return nil }
  }
}

extension EventID: CustomStringConvertible {
  /// Without the secret.
  var description: String { "event \(number) of a stream" }
}

extension UInt32 {
  var bigEndianBytes: [UInt8] {
    [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: self >> $0) }
  }
}
