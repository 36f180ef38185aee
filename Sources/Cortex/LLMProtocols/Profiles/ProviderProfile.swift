import JSON

/// How a known provider deviates from the APIs that it implements.
///
/// A profile lists what holds for all of a provider's models, above all what it gets wrong without
/// an error. The rest comes from the model catalog or from refusals; see ``ProviderQuirks``.
/// docs/reference/cortex-api.md has the version and the source of each.
package struct ProviderProfile: Sendable, Hashable {
  package let name: String
  /// The domains that select this profile, with their subdomains.
  let domains: [String]
  package let quirks: ProviderQuirks

  package static let all: [Self] = [
    Self(
      name: "openai", domains: ["api.openai.com"],
      quirks: ProviderQuirks(apis: [.chat, .responses], openAI)),
    Self(
      name: "azure", domains: ["openai.azure.com"],
      // Older versions of the API refuse `max_completion_tokens`, so the field is learned.
      quirks: ProviderQuirks(apis: [.chat, .responses], Array(openAI.dropFirst()))),
    Self(
      name: "anthropic", domains: ["api.anthropic.com"],
      quirks: ProviderQuirks(apis: [.messages], [.signedReasoningOnly, .temperatureOrTopP])),
    Self(
      name: "gemini", domains: ["generativelanguage.googleapis.com"],
      quirks: ProviderQuirks(
        apis: [.chat],
        [.unsupported("top_k", .chat), .unsupported("store", .chat), .thoughtSignatureRequired])),
    Self(
      name: "deepseek", domains: ["api.deepseek.com"],
      quirks: ProviderQuirks(apis: [.chat], [.maxTokensOnly, .noDeveloperRole, .reasoningRequired])),
    // The Responses APIs of the next two servers lose part of a request's meaning with status 200,
    // so they are used only if the operator lists them. The reference page has the details.
    Self(
      name: "ollama", domains: [],
      quirks: ProviderQuirks(
        apis: [.chat, .messages],
        [
          .maxTokensOnly, .noDeveloperRole, .reasoningField, .basicResponsesOnly,
          .messagesOnlyForTopK, .toolChoiceIgnored,
        ])),
    Self(
      name: "llama.cpp", domains: [],
      quirks: ProviderQuirks(
        apis: [.chat],
        [
          .basicResponsesOnly, .incompleteResponsesEvents, .typedMessages, .jsonModeNeedsSchema,
          .toolChoiceIgnored,
        ])),
    Self(
      name: "vllm", domains: [],
      quirks: ProviderQuirks(apis: [.chat, .responses], [.reasoningField, .basicResponsesOnly])),
    generic,
  ]

  /// The profile of an unknown provider.
  package static let generic = Self(
    name: "generic", domains: [],
    quirks: ProviderQuirks(
      apis: [.chat, .responses], probesOtherAPIs: true,
      [.incompleteResponsesEvents, .unknownReasoningField]))

  private static let openAI: [Quirk] = [
    .maxCompletionTokensOnly, .minimumLimit(16, .responses), .unsupported("top_k", .chat),
    .unsupported("top_k", .responses), .signedReasoningOnly, .searchNeedsResponses,
  ]

  /// Returns the profile of a hosted provider, that of Ollama for its default port, or ``generic``.
  package static func detect(host: String, port: Int = 443) -> Self {
    if port == 11434, let ollama = Self(named: "ollama") { return ollama }
    let host = "." + host.lowercased()
    return all.first { $0.domains.contains { host.hasSuffix("." + $0) } } ?? generic
  }

  /// Returns what the model catalog may put before the names of a provider's models, best first. A
  /// local server has none, because it can give its model any name.
  package func catalogPrefixes(host: String) -> [String] {
    if ["ollama", "llama.cpp", "vllm"].contains(name) { return [] }
    if name == "azure" { return ["azure/", "azure_ai/", ""] }
    if name == "gemini" || name == "deepseek" { return [name + "/"] }
    // Most providers are listed under their domain, such as `groq/` for api.groq.com.
    let domain = host.split(separator: ".").dropLast().last
    return self == .generic ? ["\(domain ?? "")/", ""] : [""]
  }

  /// Returns the profile of the local server that sent a response, if it can be told.
  static func detect(server: String?, response: JSONNode?) -> Self? {
    if server == "llama.cpp" { return Self(named: "llama.cpp") }
    // Ollama does not name itself. Its IDs have at most six digits, it stores nothing, and it
    // reports a penalty.
    guard let response, let id = response.member("id")?.string,
      let number = UInt(id.trimmingPrefix("resp_")), number < 1_000_000,
      response.member("store")?.bool == false, response.member("presence_penalty") != nil
    else { return nil }
    return Self(named: "ollama")
  }
}

extension ProviderProfile {
  package init?(named name: String) {
    guard let profile = Self.all.first(where: { $0.name == name }) else { return nil }
    self = profile
  }
}
