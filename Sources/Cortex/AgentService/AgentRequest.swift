import JSON
package import LLMProtocols

/// A request for an agent's response, in any of the three APIs.
package struct AgentRequest {
  /// Each field may have to be removed from each model call.
  private static let maximumFields = 256

  package let kind: AgentKind
  /// The request in Chat Completions, which the agent speaks. Its model has no prefix.
  package let chat: ChatCompletionRequest
  /// What the user has written of it.
  let userMessages: UserMessages
  /// `nil` if the client speaks Chat Completions too.
  package let translation: Translation?
  /// Whether the model's name has selected the agent, as in a chat front end, and not the header.
  let isSelectedByName: Bool

  /// - Throws: Status 413 if the body is too large, or 400 if it is invalid or asks for something
  ///   that an agent cannot do.
  package init(
    _ original: GenerationRequest, defaultModel: String?, limits: RequestLimits
  ) throws(APIError) {
    var body = original.root.document
    if original.api == .chat {
      translation = nil
    } else {
      let translated = try original.translatedBody(
        to: .chat, identity: ResponseIdentity(model: original.model ?? defaultModel))
      body = translated.body
      translation = translated.translation
    }
    var bytes = body.bytes
    let named = AgentKind.named(original.model)
    if let model = named?.model {
      var edits = JSONObjectEdits(body.root)
      edits.set("model", to: model)
      do { bytes = try edits.applied() } catch { throw .invalidJSON(error) }
    }
    kind = named?.kind ?? .web
    isSelectedByName = named != nil
    chat = try ChatCompletionRequest(parsing: bytes, limits: limits)
    userMessages = try UserMessages(original, limits: limits)
    guard chat.root.members.count <= Self.maximumFields else {
      throw APIError.invalidRequest("An agent accepts at most \(Self.maximumFields) fields.")
    }
    guard chat.choiceCount == 1 else {
      throw APIError.invalidRequest("n must be 1 with an agent.", param: "n")
    }
    // Calls of legacy functions and custom tools have other formats, which the agent would drop. A provider's own
    // tools could reach the web.
    guard chat.root.nonNullMember("functions") == nil else {
      throw APIError.invalidRequest(
        "functions cannot be used with an agent: use tools.", param: "functions")
    }
    let tools = chat.tools?.elements ?? []
    guard
      tools.allSatisfy({ $0.member("type")?.isString("function") ?? ($0.member("function") != nil) }
      )
    else {
      throw APIError.invalidRequest(
        "tools must be of type function with an agent.", param: "tools")
    }
  }
}
