/// Estimates the tokens of images and audio when the provider reports no usage.
package enum MediaEstimate {
  /// A square image of medium quality from `gpt-image-1`
  /// (https://platform.openai.com/docs/guides/image-generation).
  package static let imageTokens = 1056

  /// Input audio costs one token per 100 ms
  /// (https://developers.openai.com/api/docs/guides/realtime-costs).
  package static func inputAudioTokens(seconds: Double) -> Int {
    guard seconds > 0 else { return 0 }
    return Int(min(seconds * 10, 1e12).rounded(.up))
  }

  /// Assumes an audio file of 10 KiB per second, about 80 kbit/s.
  package static func inputAudioTokens(bytes: Int) -> Int { (max(bytes, 0) + 1023) / 1024 }

  /// Assumes speech of 15 bytes of text per second. Output audio costs one token per 50 ms.
  package static func outputAudioTokens(utf8Bytes: Int) -> Int { (max(utf8Bytes, 0) * 4 + 2) / 3 }

  /// Realtime audio is base64 of 24,000 two-byte samples per second.
  static func outputAudioTokens(base64Bytes: Int) -> Int { (max(base64Bytes, 0) + 3199) / 3200 }
}
