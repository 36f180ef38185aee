package import JSON

/// How many tokens a model accepts and generates. Each is nil if it is unknown.
package struct ModelLimits: Sendable, Hashable {
  /// The values that a limit can have.
  package static let range = 1...(1 << 30)

  package var input: Int?
  package var output: Int?

  package init(input: Int? = nil, output: Int? = nil) {
    self.input = input
    self.output = output
  }

  /// Reads an entry of a provider's list of models, or of LiteLLM's table.
  package init(_ entry: JSONNode) {
    func first(_ nodes: JSONNode?...) -> Int? {
      nodes.lazy.compactMap { $0?.wholeNumber }.first(where: Self.range.contains)
    }
    // The names of Anthropic, llama.cpp, vLLM, OpenRouter, Groq and Mistral.
    input = first(
      entry.member("max_input_tokens"), entry.member("meta")?.member("n_ctx"),
      entry.member("max_model_len"), entry.member("context_length"), entry.member("context_window"),
      entry.member("max_context_length"))
    output = first(
      entry.member("max_output_tokens"), entry.member("max_tokens"),
      (entry.member("top_provider") ?? entry).member("max_completion_tokens"))
  }

  /// Returns these limits, with the unknown ones taken from `other`.
  package func completed(by other: ModelLimits?) -> ModelLimits {
    ModelLimits(input: input ?? other?.input, output: output ?? other?.output)
  }

  /// The output limit for a request that needs one. If the model's is unknown, this leaves most of
  /// the context to the prompt, and a provider that allows less names its limit in a refusal.
  var defaultOutput: Int { output ?? max(1, min(32_000, (input ?? .max) / 4)) }
}
