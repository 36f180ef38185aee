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
    func text(_ name: String, unless unspecific: String...) -> String? {
      guard let value = node.member(name), !unspecific.contains(where: value.isString) else {
        return nil
      }
      return value.string.map { $0.utf8.count > 64 ? String($0.unicodeScalars.prefix(64)) : $0 }
    }
    serviceTier = text("service_tier", unless: "auto")
    // Scale Tier is paid for in advance. `on_demand` is Groq's name.
    if ["standard", "standard_only", "scale", "on_demand"].contains(serviceTier) {
      serviceTier = Self.standardTier
    }
    speed = text("speed", unless: "standard")
    region = text("inference_geo", unless: "global", "not_available", "")
  }

  /// The name under which it is priced.
  package var tier: String? { speed ?? serviceTier }
}
