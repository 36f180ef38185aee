import JSON
import LLMProtocols

/// A generation request in the form that one provider accepts.
final class PreparedRequest {
  let api: ModelAPI
  let quirks: ProviderQuirks
  let body: JSONDocument
  /// `nil` if the provider speaks the request's API.
  let translation: Translation?
  let ignoredFields: [String]

  /// - Parameters:
  ///   - model: The provider's name for the model.
  ///   - clientModel: The name to put into a translated response.
  ///   - isTranslated: Whether `request` is itself a translation.
  /// - Throws: Status 400 if the request cannot be translated or repaired.
  init(
    _ request: GenerationRequest, for api: ModelAPI, quirks: ProviderQuirks, model: String?,
    clientModel: String?, isTranslated: Bool
  ) throws(APIError) {
    self.api = api
    self.quirks = quirks
    let draft: JSONDocument
    if api == request.api {
      draft = try request.forwardedBody(model: model)
      translation = nil
    } else {
      let translated = try request.translatedBody(
        to: api, model: model, identity: ResponseIdentity(model: clientModel))
      draft = translated.body
      translation = translated.translation
    }
    let repaired = try quirks.repair(
      draft, api: api, isTranslated: isTranslated || api != request.api)
    let removed = repaired.map { Self.fields(of: draft.root, missingIn: $0.root) } ?? []
    body = repaired ?? draft
    ignoredFields = (translation?.ignoredFields ?? []) + removed
  }

  /// Returns the top-level fields that a repair removed. A renamed token limit does not count.
  private static func fields(of original: JSONNode, missingIn repaired: JSONNode) -> [String] {
    let limits = ["max_tokens", "max_completion_tokens"]
    var kept = Set(repaired.members.map(\.key))
    if !kept.isDisjoint(with: limits) { kept.formUnion(limits) }
    return original.members.map(\.key).filter { !kept.contains($0) }
  }
}
