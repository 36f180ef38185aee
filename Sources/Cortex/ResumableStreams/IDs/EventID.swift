import Core

/// The ID of a server-sent event, sent in its `id:` line and returned in `Last-Event-ID`.
///
/// It has 76 characters. The first 60 are base64url: a version byte, and the stream's identifier
/// (12 bytes) and key (32). The event number and a checksum follow, as 8 hexadecimal digits each.
/// The checksum distinguishes a malformed ID from an unknown stream without a store lookup.
///
/// An ID is a secret: it lets the stream's owner decrypt the stream.
struct EventID: Sendable, Hashable {
  static let version: UInt8 = 1
  /// The length of an ID in characters.
  static let length = 76
  private static let prefixLength = 60

  let secret: StreamSecret
  /// Starts at 1; 0 is the position before the first event.
  let number: UInt32

  /// Parses an ID. Returns nil if it is malformed.
  init?(_ text: String) {
    guard text.utf8.count == Self.length, let bytes = [UInt8](base64URL: text) else { return nil }
    let identifierEnd = 1 + StreamSecret.identifierLength
    let keyEnd = identifierEnd + StreamSecret.keyLength
    secret = StreamSecret(
      identifier: Array(bytes[1..<identifierEnd]), key: Array(bytes[identifierEnd..<keyEnd]))
    guard let parsed = UInt32(text.dropFirst(Self.prefixLength).prefix(8), radix: 16),
      EventIDEncoder(secret).id(parsed) == text
    else { return nil }
    number = parsed
  }
}

extension EventID: CustomStringConvertible {
  /// Omits the secret.
  var description: String { "event \(number) of a stream" }
}

/// Formats the ``EventID``s of one stream.
///
/// The checksum is FNV-1a (RFC 9923) of the characters before it. It need not be cryptographic,
/// because the holder of one ID may read the whole stream.
struct EventIDEncoder: Sendable {
  private let prefix: [UInt8]
  private let prefixChecksum: UInt32

  init(_ secret: StreamSecret) {
    prefix = Array(([EventID.version] + secret.identifier + secret.key).base64URL.utf8)
    prefixChecksum = FNV1a.hash32(prefix)
  }

  func id(_ number: UInt32) -> String {
    String(unsafeUninitializedCapacity: EventID.length) { text in
      var count = text.initialize(fromContentsOf: prefix)
      func appendDigits(of value: UInt32) {
        for shift in stride(from: 28, through: 0, by: -4) {
          let digit = UInt8(value >> shift & 15)
          text[count] = digit + (digit < 10 ? UInt8(ascii: "0") : UInt8(ascii: "a") - 10)
          count += 1
        }
      }
      appendDigits(of: number)
      appendDigits(of: FNV1a.hash32(text[prefix.count..<count], after: prefixChecksum))
      return count
    }
  }
}
