extension Sequence<UInt8> {
  /// The bytes as lowercase hexadecimal digits.
  package var hexString: String {
    var text: [UInt8] = []
    text.reserveCapacity(64)
    for byte in self {
      text.append(hexDigits[Int(byte >> 4)])
      text.append(hexDigits[Int(byte & 15)])
    }
    return String(decoding: text, as: UTF8.self)
  }
}

private let hexDigits = Array("0123456789abcdef".utf8)
