import JSON
package import LLMProtocols

/// A request for an agent's response, in any of the three APIs.
package struct AgentRequest {
  /// The request in Chat Completions, which the agent speaks.
  package let chat: ChatCompletionRequest
  /// `nil` if the client speaks Chat Completions too.
  package let translation: Translation?

  /// - Throws: Status 413 if the body is too large, or 400 if it is invalid or asks for something
  ///   that an agent cannot do.
  package init(
    parsing bytes: [UInt8], as api: ModelAPI, defaultModel: String?, limits: RequestLimits
  ) throws(APIError) {
    if api == .chat {
      chat = try ChatCompletionRequest(parsing: bytes, limits: limits)
      translation = nil
    } else {
      let original = try GenerationRequest(parsing: bytes, as: api, limits: limits)
      let translated = try original.translatedBody(
        to: .chat, identity: ResponseIdentity(model: original.model ?? defaultModel))
      chat = try ChatCompletionRequest(parsing: translated.body.bytes, limits: limits)
      translation = translated.translation
    }
    guard chat.choiceCount == 1 else {
      throw APIError.invalidRequest("n must be 1 with Cortex-Mode: true.", param: "n")
    }
    // Calls of legacy functions and custom tools have other formats, which the agent would drop.
    guard chat.root.nonNullMember("functions") == nil else {
      throw APIError.invalidRequest(
        "functions cannot be used with Cortex-Mode: true: use tools.", param: "functions")
    }
    let tools = chat.tools?.elements ?? []
    guard !tools.contains(where: { $0.member("type")?.string == "custom" }) else {
      throw APIError.invalidRequest(
        "tools must be of type function with Cortex-Mode: true.", param: "tools")
    }
  }
}
