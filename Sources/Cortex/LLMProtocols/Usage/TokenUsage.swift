package import JSON

/// The token usage of a request to any endpoint.
package struct TokenUsage: Sendable, Hashable {
  /// Prompt tokens, including cached ones.
  package var input = 0
  /// Generated tokens, including reasoning.
  package var output = 0
  /// The total that the provider reports.
  package var total = 0
  package var cachedInput = 0
  package var cacheWrite = 0
  /// The part of ``cacheWrite`` that Anthropic keeps for an hour, at a higher price.
  package var oneHourCacheWrite = 0
  package var reasoning = 0
  package var audioInput = 0
  package var audioOutput = 0

  package init(input: Int = 0, output: Int = 0) {
    self.input = input
    self.output = output
    total = input + output
  }

  /// Parses the `usage` of chat completions, responses, Anthropic's messages, embeddings, images,
  /// transcriptions and realtime. Returns nil if it has no token counts; some transcriptions report
  /// seconds.
  ///
  /// Providers count differently. The result always follows OpenAI: ``input`` includes cache reads
  /// and writes, and ``output`` includes reasoning.
  package init?(_ usage: JSONNode) {
    guard usage.isObject else { return nil }
    let prompt = usage.count("prompt_tokens")
    let input = prompt ?? usage.count("input_tokens")
    let output = usage.count("completion_tokens") ?? usage.count("output_tokens")
    let total = usage.count("total_tokens")
    guard input != nil || output != nil || total != nil else { return nil }
    self.init(input: input ?? 0, output: output ?? 0)
    let inputDetails =
      usage.nonNullMember("prompt_tokens_details") ?? usage.nonNullMember("input_tokens_details")
      ?? usage.nonNullMember("input_token_details")
    let outputDetails =
      usage.nonNullMember("completion_tokens_details")
      ?? usage.nonNullMember("output_tokens_details") ?? usage.nonNullMember("output_token_details")
    let cacheRead = usage.count("cache_read_input_tokens") ?? 0
    let cacheCreation = usage.count("cache_creation_input_tokens") ?? 0
    // `prompt_cache_hit_tokens` is DeepSeek's name.
    cachedInput = max(
      inputDetails?.count("cached_tokens") ?? 0, cacheRead,
      usage.count("prompt_cache_hit_tokens") ?? 0)
    cacheWrite = max(inputDetails?.count("cache_write_tokens") ?? 0, cacheCreation)
    oneHourCacheWrite = usage.member("cache_creation")?.count("ephemeral_1h_input_tokens") ?? 0
    audioInput = inputDetails?.count("audio_tokens") ?? 0
    reasoning =
      outputDetails?.count("reasoning_tokens") ?? outputDetails?.count("thinking_tokens") ?? 0
    audioOutput = outputDetails?.count("audio_tokens") ?? 0

    // Anthropic's `input_tokens` excludes the cache. Proxies copy its cache fields into OpenAI's
    // formats, whose counts already include them.
    if prompt == nil, inputDetails == nil { self.input += cacheRead + cacheCreation }
    // Gemini counts reasoning in the total, but not in `completion_tokens`.
    if input != nil, let total, total > self.input + self.output {
      reasoning = max(reasoning, total - self.input - self.output)
      self.output = total - self.input
    }
    self.total = total ?? self.input + self.output
  }

  /// Finds the usage in a response body or event, at the top level or under `response`.
  ///
  /// Input without a `usage` key is not parsed, which skips most audio and embedding data.
  package static func find(
    in bytes: [UInt8], limits: JSONDocument.Limits = .init(bytes: 64 << 20, values: 1 << 22)
  ) -> TokenUsage? {
    guard bytes.contains(text: "\"usage\""),
      let root = try? JSONDocument(parsing: bytes, limits: limits).root
    else { return nil }
    return find(in: root)
  }

  /// Finds the usage in a parsed body or event.
  package static func find(in root: JSONNode) -> TokenUsage? {
    let usage = root.nonNullMember("usage") ?? root.member("response")?.member("usage")
    return usage.flatMap(TokenUsage.init)
  }

  package static func + (left: Self, right: Self) -> Self { left.combined(with: right, by: +) }

  /// Returns what was used after `right`. No count is negative.
  package static func - (left: Self, right: Self) -> Self {
    left.combined(with: right) { max(0, $0 - $1) }
  }

  private func combined(with other: Self, by operation: (Int, Int) -> Int) -> Self {
    var result = TokenUsage(
      input: operation(input, other.input), output: operation(output, other.output))
    result.total = operation(total, other.total)
    result.cachedInput = operation(cachedInput, other.cachedInput)
    result.cacheWrite = operation(cacheWrite, other.cacheWrite)
    result.oneHourCacheWrite = operation(oneHourCacheWrite, other.oneHourCacheWrite)
    result.reasoning = operation(reasoning, other.reasoning)
    result.audioInput = operation(audioInput, other.audioInput)
    result.audioOutput = operation(audioOutput, other.audioOutput)
    return result
  }

  /// Writes the usage object in the chat completions format.
  package func write(to writer: inout JSONWriter) {
    writer.object { usage in
      usage.field("prompt_tokens", input)
      usage.field("completion_tokens", output)
      usage.field("total_tokens", total)
      usage.object("prompt_tokens_details") { details in
        details.field("cached_tokens", cachedInput)
        if cacheWrite > 0 { details.field("cache_write_tokens", cacheWrite) }
        details.field("audio_tokens", audioInput)
      }
      // OpenAI has no such field, but an agent's rounds are priced from this format.
      if oneHourCacheWrite > 0 {
        usage.object("cache_creation") { $0.field("ephemeral_1h_input_tokens", oneHourCacheWrite) }
      }
      usage.object("completion_tokens_details") { details in
        details.field("reasoning_tokens", reasoning)
        details.field("audio_tokens", audioOutput)
      }
    }
  }
}

extension JSONNode {
  /// Returns a count, clamped so that later additions cannot overflow.
  fileprivate func count(_ name: String) -> Int? {
    member(name)?.integer.map { min(max($0, 0), 1 << 40) }
  }
}
