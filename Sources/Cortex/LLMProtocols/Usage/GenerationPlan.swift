import Core
package import JSON

/// What a provider has been asked to generate in a stream, and when.
package struct GenerationPlan: Sendable {
  /// An instant of `SystemTime`.
  package let start = SystemTime().now
  /// Nil if the request leaves that to the model.
  package let asksForReasoning: Bool?
  package let choices: Int
  /// The most tokens of each choice.
  package let outputLimit: Int?

  /// Returns nil unless the request is for a stream.
  ///
  /// - Parameter body: What the provider gets, because it may not get all of a client's fields.
  package init?(_ body: JSONNode, api: ModelAPI) {
    guard body.member("stream")?.bool == true else { return nil }
    let request = RequestDraft(body, api: api, isTranslated: false)
    let mode = api == .messages ? request["thinking"]?["type"]?.string : request.effort
    asksForReasoning = mode.map { $0 != "none" && $0 != "disabled" }
    choices = api == .chat ? body.member("n")?.wholeNumber ?? 1 : 1
    outputLimit = request.limit.flatMap { $0 > 0 ? $0 : nil }
  }
}
