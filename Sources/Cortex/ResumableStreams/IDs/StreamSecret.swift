/// What opens a stream: it is in the ids of its events and, while the stream is written or read, in
/// the memory of this process. No store ever sees it.
struct StreamSecret: Sendable, Hashable {
  static let identifierLength = 12
  static let keyLength = 32

  /// 96 random bits that tell streams apart. A store knows the stream by another name.
  let identifier: [UInt8]
  /// 256 random bits from which all keys of the stream are derived.
  let key: [UInt8]

  /// A new secret. Its worth is that of the generator: the system's is fit for keys.
  static func random(using generator: inout some RandomNumberGenerator) -> StreamSecret {
    StreamSecret(
      identifier: bytes(identifierLength, using: &generator),
      key: bytes(keyLength, using: &generator))
  }

  private static func bytes(
    _ count: Int, using generator: inout some RandomNumberGenerator
  ) -> [UInt8] {
    (0..<count).map { _ in UInt8.random(in: .min ... .max, using: &generator) }
  }
}

extension StreamSecret: CustomStringConvertible, CustomReflectable {
  /// Says nothing, so that no log can.
  var description: String { "secret of a stream" }

  var customMirror: Mirror { Mirror(self, children: [:]) }
}
