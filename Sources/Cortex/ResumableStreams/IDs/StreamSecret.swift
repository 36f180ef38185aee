/// The key material that encrypts one buffered response stream. It exists only in the event IDs
/// sent to the client and in process memory, never in Redis.
struct StreamSecret: Sendable, Hashable {
  static let identifierLength = 12
  static let keyLength = 32

  /// 96 random bits that identify the stream. Stores use a derived name instead.
  let identifier: [UInt8]
  /// 256 random bits from which all keys of the stream are derived.
  let key: [UInt8]

  /// Generates a secret. Outside tests, `generator` must be cryptographically secure.
  static func random(using generator: inout some RandomNumberGenerator) -> StreamSecret {
    StreamSecret(
      identifier: bytes(identifierLength, using: &generator),
      key: bytes(keyLength, using: &generator))
  }

  private static func bytes(
    _ count: Int, using generator: inout some RandomNumberGenerator
  ) -> [UInt8] {
    // Each call of the system's generator is a system call, so use all of its 8 bytes.
    let words = stride(from: 0, to: count, by: 8).map { _ in generator.next() }
    return words.withUnsafeBytes { Array($0.prefix(count)) }
  }
}

extension StreamSecret: CustomStringConvertible, CustomReflectable {
  /// Redacted, to keep the secret out of logs.
  var description: String { "<redacted stream secret>" }

  var customMirror: Mirror { Mirror(self, children: [:]) }
}
