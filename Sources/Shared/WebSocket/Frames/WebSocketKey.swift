import Crypto
import FoundationEssentials

/// The server's handling of `Sec-WebSocket-Key` (RFC 6455, section 4.2.2).
package enum WebSocketKey {
  /// Whether a key is 16 bytes in Base64.
  package static func isValid(_ key: String) -> Bool {
    key.utf8.count == 24 && Data(base64Encoded: key)?.count == 16
  }

  /// Returns the `Sec-WebSocket-Accept` value for a key.
  package static func accept(_ key: String) -> String {
    let text = key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
    return Data(Insecure.SHA1.hash(data: Array(text.utf8))).base64EncodedString()
  }
}
