/// The name of one request in answers and logs: the client's own, if it sent a usable one.
enum RequestID {
  private static let longest = 128

  static func take(_ field: String?) -> String {
    guard let field, !field.isEmpty, field.utf8.count <= longest,
      field.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f })
    else { return random() }
    return field
  }

  private static func random() -> String {
    let digits: StaticString = "0123456789abcdef"
    return String(unsafeUninitializedCapacity: 36) { buffer in
      for (index, byte) in "req_".utf8.enumerated() { buffer[index] = byte }
      for half in 0..<2 {
        var bits = UInt64.random(in: .min ... .max)
        for index in 0..<16 {
          buffer[4 + half * 16 + index] = digits.utf8Start[Int(bits & 15)]
          bits >>= 4
        }
      }
      return 36
    }
  }
}
