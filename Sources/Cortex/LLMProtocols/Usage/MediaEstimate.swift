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

  /// Takes the length of a WAV file from its header, and assumes 10 KiB per second for any other.
  ///
  /// - Parameter start: The first bytes of the file.
  package static func inputAudioTokens(bytes: Int, start: ArraySlice<UInt8> = []) -> Int {
    inputAudioTokens(seconds: Double(bytes) / Double(wavByteRate(start) ?? 10_240))
  }

  /// Reads the format of uncompressed audio (https://www.rfc-editor.org/rfc/rfc2361).
  private static func wavByteRate(_ file: ArraySlice<UInt8>) -> Int? {
    func number(_ offset: Int, _ size: Int) -> Int {
      file.dropFirst(offset).prefix(size).reversed().reduce(0) { $0 << 8 | Int($1) }
    }
    guard file.starts(with: "RIFF".utf8), file.dropFirst(8).starts(with: "WAVE".utf8) else {
      return nil
    }
    var chunk = 12
    while !file.dropFirst(chunk).starts(with: "fmt ".utf8) {
      guard chunk < min(file.count, 4096) else { return nil }
      chunk += 8 + (number(chunk + 4, 4) + 1) / 2 * 2
    }
    // Decoders ignore the header's own byte rate. Beyond that of a studio, it is implausible.
    let rate =
      number(chunk + 10, 2) * min(number(chunk + 12, 4), 1 << 20) * number(chunk + 22, 2) / 8
    return [1, 3, 0xFFFE].contains(number(chunk + 8, 2)) && (1...768_000).contains(rate)
      ? rate : nil
  }

  /// Assumes speech of 15 bytes of text per second. Output audio costs one token per 50 ms.
  package static func outputAudioTokens(utf8Bytes: Int) -> Int { (max(utf8Bytes, 0) * 4 + 2) / 3 }

  /// Realtime audio is base64 of 24,000 two-byte samples per second.
  static func outputAudioTokens(base64Bytes: Int) -> Int { (max(base64Bytes, 0) + 3199) / 3200 }
}
