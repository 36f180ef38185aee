/// The `x-request-id` that identifies a request in responses and logs.
enum RequestID {
  /// Returns the client's ID if it is 1 to 128 visible ASCII characters, or else a random one.
  static func make(from header: String?) -> String {
    if let header, (1...128).contains(header.utf8.count),
      header.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f })
    {
      return header
    }
    return "req_" + RandomID().text
  }
}

/// 128 random bits.
struct RandomID: Sendable, Hashable {
  private let high = UInt64.random(in: .min ... .max)
  private let low = UInt64.random(in: .min ... .max)

  /// 32 hexadecimal digits.
  var text: String { high.hexadecimal + low.hexadecimal }
}

extension UInt64 {
  /// 16 lowercase hexadecimal digits.
  var hexadecimal: String {
    let digits = String(self, radix: 16)
    return String(repeating: "0", count: 16 - digits.utf8.count) + digits
  }
}
