/// Hexadecimal encoding, and random IDs in that encoding.
enum Hex {
  /// Returns a cryptographically random ID.
  static func random(bytes count: Int) -> String {
    text((0..<count).map { _ in UInt8.random(in: .min ... .max) })
  }

  static func text(_ bytes: some Sequence<UInt8>) -> String {
    let digits = Array("0123456789abcdef".utf8)
    var text: [UInt8] = []
    for byte in bytes { text += [digits[Int(byte >> 4)], digits[Int(byte & 15)]] }
    return String(decoding: text, as: UTF8.self)
  }
}
