package import JSON

/// The token usage of a request to any endpoint.
package struct TokenUsage: Sendable, Hashable {
  /// One of several model calls that a provider has made for a response.
  package struct Part: Sendable, Hashable {
    /// The provider's name for the model; nil for that of the request, and empty if it is unknown.
    package let model: String?
    package let usage: TokenUsage
  }

  static let maximumParts = 256

  /// Prompt tokens, including cached ones.
  package var input = 0
  /// Generated tokens, including reasoning.
  package var output = 0
  /// The total that the provider reports.
  package var total = 0
  package var cachedInput = 0
  package var cacheWrite = 0
  /// The part of ``cacheWrite`` that is kept longer, at a higher price: for an hour at Anthropic,
  /// and for twelve at OpenAI.
  package var longCacheWrite = 0
  package var reasoning = 0
  /// Audio that was not cached.
  package var audioInput = 0
  /// The part of ``cachedInput`` that is audio.
  package var cachedAudioInput = 0
  /// Images that were not cached.
  package var imageInput = 0
  package var audioOutput = 0
  /// The text in the output, which costs less than the rest for a model that draws.
  package var textOutput = 0
  package var webSearches = 0
  /// How the provider says that it has processed the request.
  package var variant = PriceVariant()
  /// Whether the provider charges nothing for these tokens.
  package var isWaived = false
  /// Whether the provider has reported it before it began to generate.
  package var isPreliminary = false
  /// Unless it is empty, the counts are the sums of these parts, which are priced separately.
  package var parts: [Part] = []

  /// Whether nothing was used.
  package var isEmpty: Bool { input == 0 && output == 0 && total == 0 }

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
    longCacheWrite =
      usage.member("cache_creation")?.count("ephemeral_1h_input_tokens")
      ?? inputDetails?.member("cache_write_tokens_details")?.count("ttl_12h_tokens") ?? 0
    let cached = inputDetails?.member("cached_tokens_details")
    cachedAudioInput = cached?.count("audio_tokens") ?? 0
    audioInput = max(0, (inputDetails?.count("audio_tokens") ?? 0) - cachedAudioInput)
    imageInput = max(
      0, (inputDetails?.count("image_tokens") ?? 0) - (cached?.count("image_tokens") ?? 0))
    textOutput = outputDetails?.count("text_tokens") ?? 0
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
  package static func find(in bytes: [UInt8]) -> TokenUsage? {
    let limits = JSONDocument.Limits(bytes: 64 << 20, values: 1 << 22)
    guard bytes.contains(text: "\"usage\""),
      let root = try? JSONDocument(parsing: bytes, limits: limits).root
    else { return nil }
    return find(in: root)
  }

  /// Finds the usage in a parsed body or event, with all else in it that the provider charges by.
  package static func find(in root: JSONNode) -> TokenUsage? {
    guard let node = root.nonNullMember("usage") else {
      return root.member("response").flatMap { $0.member("usage") == nil ? nil : find(in: $0) }
    }
    guard var usage = TokenUsage(node) else { return nil }
    if node.member("prompt_tokens") != nil {
      usage.variant = PriceVariant(root)
    } else if root.member("output") != nil || root.member("service_tier") != nil {
      usage.variant = PriceVariant(root)
      usage.addHostedTools(of: root)
    } else {
      usage.variant = PriceVariant(node)
      usage.addIterations(node.member("iterations")?.firstElements(maximumParts) ?? [])
      usage.webSearches = node.member("server_tool_use")?.count("web_search_requests") ?? 0
      usage.isWaived = usage.output == 0 && usage.parts.count < 2 && isFreeRefusal(root)
    }
    return usage
  }

  /// Anthropic's top-level counts leave out compactions, advisors and declined attempts
  /// (https://platform.claude.com/docs/en/build-with-claude/compaction).
  private mutating func addIterations(_ iterations: [JSONNode]) {
    var parts: [Part] = []
    var hasOwnIteration = false
    for iteration in iterations {
      guard var usage = TokenUsage(iteration) else { continue }
      let type = iteration.member("type")?.string
      if type == "message" || type == "fallback_message" { hasOwnIteration = true }
      usage.variant = variant
      // Fast mode does not apply to an advisor.
      if type == "advisor_message" { usage.variant.speed = nil }
      parts.append(Part(model: iteration.member("model")?.string, usage: usage))
    }
    guard !parts.isEmpty else { return }
    replace(with: hasOwnIteration ? parts : parts + [Part(model: nil, usage: self)])
  }

  /// The Responses API reports its tools apart from the model. Without `tool_usage`, each search is
  /// an output item.
  private mutating func addHostedTools(of response: JSONNode) {
    let tools = response.member("tool_usage")
    if var images = tools?.member("image_gen").flatMap(TokenUsage.init), images.total > 0 {
      let tool = response.member("tools")?.elements.first {
        $0.member("type")?.isString("image_generation") == true
      }
      images.cachedInput = tools?.member("image_gen")?.count("cached_tokens") ?? 0
      images.variant.serviceTier = PriceVariant.standardTier
      let model = tool?.member("model")?.string ?? "gpt-image-1"
      replace(with: [Part(model: nil, usage: self), Part(model: model, usage: images)])
    }
    webSearches =
      tools?.member("web_search")?.count("num_requests")
      ?? response.member("output")?.sumOfElements { item in
        let isSearch = item.member("action")?.member("type")?.isString("search") ?? true
        return item.member("type")?.isString("web_search_call") == true && isSearch ? 1 : 0
      } ?? 0
  }

  mutating func replace(with parts: [Part]) {
    let variant = variant
    self = parts.map(\.usage).reduce(TokenUsage(), +)
    self.variant = variant
    self.parts = parts
  }

  /// See https://platform.claude.com/docs/en/build-with-claude/refusals-and-fallback/pricing.
  private static func isFreeRefusal(_ message: JSONNode) -> Bool {
    guard message.member("stop_reason")?.isString("refusal") == true else { return false }
    let category = message.member("stop_details")?.member("category")?.string
    return [nil, "cyber", "cryptanalysis", "general_harms"].contains(category)
  }

  /// Adds a later model call, whose variant then applies.
  package static func + (left: Self, right: Self) -> Self {
    var sum = right.combined(with: left, by: +)
    sum.parts = left.parts + right.parts
    return sum
  }

  /// Returns what was used after `right`. No count is negative.
  package static func - (left: Self, right: Self) -> Self {
    var rest = left.combined(with: right) { max(0, $0 - $1) }
    rest.parts = Array(left.parts.dropFirst(right.parts.count))
    return rest
  }

  private func combined(with other: Self, by operation: (Int, Int) -> Int) -> Self {
    var result = self
    result.input = operation(input, other.input)
    result.output = operation(output, other.output)
    result.total = operation(total, other.total)
    result.cachedInput = operation(cachedInput, other.cachedInput)
    result.cacheWrite = operation(cacheWrite, other.cacheWrite)
    result.longCacheWrite = operation(longCacheWrite, other.longCacheWrite)
    result.reasoning = operation(reasoning, other.reasoning)
    result.audioInput = operation(audioInput, other.audioInput)
    result.cachedAudioInput = operation(cachedAudioInput, other.cachedAudioInput)
    result.imageInput = operation(imageInput, other.imageInput)
    result.audioOutput = operation(audioOutput, other.audioOutput)
    result.textOutput = operation(textOutput, other.textOutput)
    result.webSearches = operation(webSearches, other.webSearches)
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
      usage.object("completion_tokens_details") { details in
        details.field("reasoning_tokens", reasoning)
        details.field("audio_tokens", audioOutput)
      }
    }
  }
}

extension JSONNode {
  /// The value as a count of tokens, clamped so that later additions cannot overflow. Some
  /// providers write counts as floats or as strings, and a negative one means that it is unknown.
  package var tokenCount: Int? {
    let count =
      integer ?? (number ?? string).flatMap { Double($0) }.flatMap { Int(exactly: $0.rounded()) }
    return count.flatMap { $0 < 0 ? nil : min($0, 1 << 40) }
  }

  fileprivate func count(_ name: String) -> Int? { member(name)?.tokenCount }
}
