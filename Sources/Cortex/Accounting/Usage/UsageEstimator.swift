package import JSON
package import LLMProtocols

/// Estimates the usage of a response that reports none, or none in tokens.
package enum UsageEstimator {
  /// - Parameters:
  ///   - promptTokens: The estimated size of the prompt.
  ///   - response: `nil` if the body is not JSON.
  package static func estimate(
    _ endpoint: Endpoint, path: String, promptTokens: Int, response: JSONNode?
  ) -> UsageMeter.Reading {
    let usage: TokenUsage
    switch endpoint {
    case .images: usage = TokenUsage(input: promptTokens, output: images(in: response))
    case .audio where path.hasSuffix("/speech"):
      // The prompt was estimated at four bytes per token.
      usage = TokenUsage(
        input: promptTokens, output: MediaEstimate.outputAudioTokens(utf8Bytes: promptTokens * 4))
    case .audio: usage = transcription(response, promptTokens)
    default: usage = TokenUsage(input: promptTokens, output: text(in: response))
    }
    return UsageMeter.Reading(usage: usage, isEstimate: true)
  }

  /// The size of the generated output, including its JSON framing.
  private static func text(in response: JSONNode?) -> Int {
    let output = response?.member("choices") ?? response?.member("output")
    return TokenEstimate.tokens(utf8Bytes: output?.plainLength ?? 0)
  }

  private static func images(in response: JSONNode?) -> Int {
    let images = response?.member("data")?.elements.count ?? 0
    return images * MediaEstimate.imageTokens
  }

  /// Uses the audio duration if the response has one, as `usage.seconds` or `duration`.
  private static func transcription(_ response: JSONNode?, _ promptTokens: Int) -> TokenUsage {
    guard let root = response else { return TokenUsage(input: promptTokens) }
    let length = root.member("usage")?.member("seconds") ?? root.member("duration")
    let seconds = (length?.number ?? length?.string).flatMap { Double($0) }
    let text = root.member("text")?.textLength ?? 0
    return TokenUsage(
      input: seconds.map { MediaEstimate.inputAudioTokens(seconds: $0) } ?? promptTokens,
      output: TokenEstimate.tokens(utf8Bytes: text))
  }
}
