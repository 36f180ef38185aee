package import JSON

/// How a model call is processed, as far as that changes its price. Each part is nil if the request
/// or response does not say.
package struct PriceVariant: Sendable, Hashable {
  /// The tier that every model has.
  package static let standardTier = "default"

  /// Such as `flex` or `priority`.
  package var serviceTier: String?
  /// Anthropic's `speed`, unless that is `standard`.
  package var speed: String?
  /// Anthropic's `inference_geo`, unless that is `global`.
  package var region: String?

  package init() {}

  /// Reads a request, a response of OpenAI, or the usage in one of Anthropic.
  package init(_ node: JSONNode) {
    func text(_ name: String, unless unspecific: String) -> String? {
      guard let text = node.member(name)?.string, text != unspecific else { return nil }
      return text.utf8.count > 64 ? String(text.unicodeScalars.prefix(64)) : text
    }
    serviceTier = text("service_tier", unless: "auto")
    // Scale Tier is paid for in advance. `on_demand` is Groq's name.
    if let tier = serviceTier, ["standard", "standard_only", "scale", "on_demand"].contains(tier) {
      serviceTier = Self.standardTier
    }
    speed = text("speed", unless: "standard")
    region = text("inference_geo", unless: "global")
    if region == "not_available" || region == "" { region = nil }
  }

  /// The name under which it is priced.
  package var tier: String? { speed ?? serviceTier }
}
