/// How many tokens pictures and sound probably cost, where an answer does not say.
package enum MediaEstimate {
  /// A square picture of medium quality, as `gpt-image-1` counts it
  /// (https://platform.openai.com/docs/guides/image-generation).
  package static let imageTokens = 1056

  /// Sound that a model hears: a token for each 100 ms
  /// (https://developers.openai.com/api/docs/guides/realtime-costs).
  package static func heard(seconds: Double) -> Int {
    guard seconds > 0 else { return 0 }
    return Int(min(seconds * 10, 1e12).rounded(.up))
  }

  /// A file of sound: as if it had ten KiB a second, some 80 kbit/s.
  package static func heard(bytes: Int) -> Int { (max(bytes, 0) + 1023) / 1024 }

  /// A text that is read out: 15 bytes a second, and a token for each 50 ms of what a model says.
  package static func spoken(utf8Bytes: Int) -> Int { (max(utf8Bytes, 0) * 4 + 2) / 3 }

  /// Sound of a realtime session as it is sent: 24,000 samples of two bytes a second, in base64.
  static func spoken(base64Bytes: Int) -> Int { (max(base64Bytes, 0) + 3199) / 3200 }
}
