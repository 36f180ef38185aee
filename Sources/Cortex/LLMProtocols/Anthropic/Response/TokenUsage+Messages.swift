import JSON

extension TokenUsage {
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
