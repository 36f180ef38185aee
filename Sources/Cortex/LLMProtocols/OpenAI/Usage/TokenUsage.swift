package import JSON

/// How many tokens a request has cost, whichever endpoint counted them.
package struct TokenUsage: Sendable, Hashable {
  /// All tokens of the prompt, those read from a cache included.
  package var input = 0
  /// All tokens that were generated, those of reasoning included.
  package var output = 0
  /// As the provider adds them up.
  package var total = 0
  package var cachedInput = 0
  package var cacheWrite = 0
  package var reasoning = 0
  package var audioInput = 0
  package var audioOutput = 0

  package init(input: Int = 0, output: Int = 0) {
    self.input = input
    self.output = output
    total = input + output
  }

  /// Reads the object under `usage` of chat completions, embeddings, responses, images,
  /// transcriptions and realtime.
  ///
  /// - Returns: nil for null, for another kind of value, and where nothing was counted in tokens
  ///   (some transcriptions are counted in seconds).
  package init?(_ usage: JSONNode) {
    guard usage.isObject else { return nil }
    let input = usage.count("prompt_tokens") ?? usage.count("input_tokens")
    let output = usage.count("completion_tokens") ?? usage.count("output_tokens")
    let total = usage.count("total_tokens")
    guard input != nil || output != nil || total != nil else { return nil }
    self.init(input: input ?? 0, output: output ?? 0)
    if let total { self.total = total }
    let inputDetails =
      usage.member("prompt_tokens_details") ?? usage.member("input_tokens_details")
      ?? usage.member("input_token_details")
    let outputDetails =
      usage.member("completion_tokens_details") ?? usage.member("output_tokens_details")
      ?? usage.member("output_token_details")
    cachedInput = inputDetails?.count("cached_tokens") ?? 0
    cacheWrite = inputDetails?.count("cache_write_tokens") ?? 0
    audioInput = inputDetails?.count("audio_tokens") ?? 0
    reasoning = outputDetails?.count("reasoning_tokens") ?? 0
    audioOutput = outputDetails?.count("audio_tokens") ?? 0
  }

  /// The usage of a whole body or of one event, wherever endpoints put it: at the top (chat
  /// completions, embeddings, images, transcriptions and their events) or in the `response` of an
  /// event (responses, realtime).
  ///
  /// Bytes that do not mention usage are passed over without being parsed, as audio and vectors
  /// mostly are.
  package static func find(
    in bytes: [UInt8], limits: JSONDocument.Limits = .init(bytes: 64 << 20, values: 1 << 22)
  ) -> TokenUsage? {
    guard bytes.contains(text: "\"usage\""),
      let root = try? JSONDocument(parsing: bytes, limits: limits).root
    else { return nil }
    return find(in: root)
  }

  /// The same in a body or an event that has been read.
  package static func find(in root: JSONNode) -> TokenUsage? {
    let usage = root.present("usage") ?? root.member("response")?.member("usage")
    return usage.flatMap(TokenUsage.init)
  }

  /// Both together: the rounds of an agent, or the responses of a realtime session.
  package static func + (left: Self, right: Self) -> Self {
    var sum = TokenUsage(input: left.input + right.input, output: left.output + right.output)
    sum.total = left.total + right.total
    sum.cachedInput = left.cachedInput + right.cachedInput
    sum.cacheWrite = left.cacheWrite + right.cacheWrite
    sum.reasoning = left.reasoning + right.reasoning
    sum.audioInput = left.audioInput + right.audioInput
    sum.audioOutput = left.audioOutput + right.audioOutput
    return sum
  }

  /// Writes the object as chat completions have it.
  package func write(to writer: inout JSONWriter) {
    writer.object { usage in
      usage.field("prompt_tokens", input)
      usage.field("completion_tokens", output)
      usage.field("total_tokens", total)
      usage.object("prompt_tokens_details") { details in
        details.field("cached_tokens", cachedInput)
        details.field("audio_tokens", audioInput)
      }
      usage.object("completion_tokens_details") { details in
        details.field("reasoning_tokens", reasoning)
        details.field("audio_tokens", audioOutput)
      }
    }
  }

  /// Writes `usage` as Anthropic counts it: there, input does not include what was read from a cache
  /// or written to it.
  func writeMessagesUsage(to writer: inout JSONWriter) {
    let cached = min(cachedInput, input)
    let written = min(cacheWrite, input - cached)
    writer.object("usage") { usage in
      usage.field("input_tokens", input - cached - written)
      usage.field("cache_creation_input_tokens", written)
      usage.field("cache_read_input_tokens", cached)
      usage.field("output_tokens", output)
      if reasoning > 0 {
        usage.object("output_tokens_details") { $0.field("thinking_tokens", reasoning) }
      }
    }
  }
}

extension JSONNode {
  /// A count that later additions cannot make overflow, whatever a provider sends.
  fileprivate func count(_ name: String) -> Int? {
    member(name)?.integer.map { min(max($0, 0), 1 << 40) }
  }
}
