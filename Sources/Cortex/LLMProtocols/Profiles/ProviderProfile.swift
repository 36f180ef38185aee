/// How a known provider deviates from the API that it implements.
package struct ProviderProfile: Sendable, Hashable {
  package let name: String
  package let quirks: ProviderQuirks

  package static let generic = Self(
    name: "generic", quirks: ProviderQuirks(apis: [.chat, .responses]))

  package static let all: [Self] =
    ["openai", "azure", "anthropic", "gemini", "deepseek", "ollama", "llama.cpp", "vllm"].map {
      Self(name: $0, quirks: $0 == "anthropic" ? ProviderQuirks(apis: [.messages]) : generic.quirks)
    } + [generic]

  package static func detect(host: String) -> Self { generic }
}

extension ProviderProfile {
  package init?(named name: String) {
    guard let profile = Self.all.first(where: { $0.name == name }) else { return nil }
    self = profile
  }
}
