import JSON
import LLMProtocols

/// What an answer has cost that does not say so, or not in tokens.
enum UsageEstimator {
  /// - Parameters:
  ///   - promptTokens: the estimate of what was sent.
  ///   - answer: nil: it is not JSON.
  static func estimate(
    _ endpoint: Endpoint, path: String, promptTokens: Int, response: JSONNode?
  ) -> UsageMeter.Reading {
    var usage = TokenUsage(input: promptTokens)
    switch endpoint {
    case .images: usage = TokenUsage(input: promptTokens, output: images(in: response))
    case .audio where path.hasSuffix("/speech"):
      // Four bytes of the text make a token of the estimate.
      usage = TokenUsage(
        input: promptTokens, output: MediaEstimate.spoken(utf8Bytes: promptTokens * 4))
    case .audio: usage = transcription(response, promptTokens)
    default: usage = TokenUsage(input: promptTokens, output: text(in: response))
    }
    return UsageMeter.Reading(usage: usage, isEstimate: true)
  }

  /// What a model has said, with what is around it.
  private static func text(in response: JSONNode?) -> Int {
    let output = response?.member("choices") ?? response?.member("output")
    return TokenEstimate.tokens(utf8Bytes: output?.rawBytes.count ?? 0)
  }

  private static func images(in response: JSONNode?) -> Int {
    let images = response?.member("data")?.elements.count ?? 0
    return images * MediaEstimate.imageTokens
  }

  /// Some are counted in seconds, or say how long the sound was.
  private static func transcription(_ response: JSONNode?, _ promptTokens: Int) -> TokenUsage {
    guard let root = response else { return TokenUsage(input: promptTokens) }
    let length = root.member("usage")?.member("seconds") ?? root.member("duration")
    let seconds = (length?.number ?? length?.string).flatMap { Double($0) }
    let text = root.member("text")?.rawContents.count ?? 0
    return TokenUsage(
      input: seconds.map { MediaEstimate.heard(seconds: $0) } ?? promptTokens,
      output: TokenEstimate.tokens(utf8Bytes: text))
  }
}
