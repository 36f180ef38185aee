import Core
import LLMProtocols

/// The `x-request-id` that identifies a request in responses and logs.
enum RequestID {
  /// Returns the client's ID if it is 1 to 128 visible ASCII characters, or else a random one.
  static func make(from header: String?) -> String {
    if let header, (1...128).contains(header.utf8.count),
      header.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f })
    {
      return header
    }
    return String(hexadecimal: RandomID().bits, prefix: "req_")
  }
}
