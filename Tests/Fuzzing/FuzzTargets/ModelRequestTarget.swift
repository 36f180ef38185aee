import JSON
import LLMProtocols

/// A client's request, in any of the three APIs, is refused or becomes JSON for every provider.
enum ModelRequestTarget {
  static let identity = ResponseIdentity(id: "1", model: "model", created: 7)

  static func run(_ input: [UInt8]) throws -> Bool {
    var isAccepted = false
    for client in ModelAPI.allCases {
      guard let request = try? GenerationRequest(parsing: input, as: client) else { continue }
      isAccepted = true
      for provider in ModelAPI.allCases {
        let body =
          provider == client
          ? try? request.forwardedBody(model: "other")
          : try? request.translatedBody(to: provider, model: "other", identity: identity).body
        guard let body else { continue }
        // A translation may nest deeper than its original.
        let sent = try JSONDocument(parsing: body.bytes, limits: .init(depth: 512)).root
        try require(
          try sent.field("model")?.string == "other", "the provider gets its model's name")
      }
    }
    return isAccepted
  }
}
