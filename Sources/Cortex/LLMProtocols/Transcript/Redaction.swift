import Core

/// Removes the gateway's own credentials from text. Coding agents find them in files and in the environment.
package enum Redaction {
  private static let keyPrefix = Array("sk-cortex-".utf8)
  /// The base64 of `{"` and a letter, with which the header of a JSON Web Token starts.
  private static let tokenPrefix = Array("eyJ".utf8)
  /// The length of 256 bits in base64.
  private static let minimumSignatureBytes = 43
  private static let mark = Array("[…]".utf8)

  /// Returns `text` without the secrets of API keys and the signatures of JSON Web Tokens.
  package static func redacted(_ text: String) -> String {
    String(decoding: withoutSignatures(withoutKeys(Array(text.utf8))), as: UTF8.self)
  }

  private static func withoutKeys(_ bytes: [UInt8]) -> [UInt8] {
    var kept: [UInt8] = []
    var position = 0
    while let start = bytes.position(of: keyPrefix, from: position) {
      let secret = start + keyPrefix.count
      let end = bytes[secret...].firstIndex { $0.hexDigitValue == nil } ?? bytes.count
      kept += bytes[position..<secret]
      if end > secret { kept += mark }
      position = end
    }
    return position == 0 ? bytes : kept + bytes[position...]
  }

  private static func withoutSignatures(_ bytes: [UInt8]) -> [UInt8] {
    let dot = UInt8(ascii: ".")
    var kept: [UInt8] = []
    var position = 0
    while let start = bytes.position(of: tokenPrefix, from: position) {
      let end = bytes[start...].firstIndex { !$0.isAlphanumeric(or: "-_.") } ?? bytes.count
      kept += bytes[position..<start]
      let segments = bytes[start..<end].split(separator: dot, omittingEmptySubsequences: false)
      for (index, segment) in segments.enumerated() {
        if index > 0 { kept.append(dot) }
        let followsClaims = index > 1 && segments[index - 1].first == tokenPrefix[0]
        let isSignature = followsClaims && segment.count >= minimumSignatureBytes
        kept += isSignature ? mark[...] : segment
      }
      position = end
    }
    return position == 0 ? bytes : kept + bytes[position...]
  }
}
