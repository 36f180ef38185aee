import JSON

/// One way in which a provider or model deviates from an API, and the repair for it.
///
/// A quirk comes from a ``ProviderProfile`` or from ``ModelFacts``. For a server that neither
/// describes, ``Refusal`` recognizes the errors that reveal it.
enum Quirk: Sendable, Hashable {
  // MARK: APIs

  /// The path does not exist, or does not serve this model.
  case missingAPI(ModelAPI)
  /// Chat Completions refuses tools with an effort. A model that reasons by default also refuses
  /// them without one.
  case toolsNeedResponses(evenWithoutEffort: Bool)
  /// Only the Responses API can search the web.
  case searchNeedsResponses
  /// The Responses API knows only function tools and their items, which is too little for Codex.
  case basicResponsesOnly
  /// Only the Messages API obeys `top_k`. It ignores an output format, so it gets only requests
  /// with the former and without the latter.
  case messagesOnlyForTopK
  /// See ``ResponsesStreamRepair``.
  case incompleteResponsesEvents

  // MARK: The output token limit

  /// `max_completion_tokens` is refused or ignored.
  case maxTokensOnly
  /// `max_tokens` is refused.
  case maxCompletionTokensOnly
  case maximumLimit(Int)
  case minimumLimit(Int, ModelAPI)
  /// A limit of this size or more does not fit into the context. Without a limit, the provider
  /// stops at the end of the context, which is earlier.
  case limitBeyondContext(Int)

  // MARK: Messages

  case noDeveloperRole
  /// Only the first message may be a system message.
  case oneSystemMessage
  case noSystemMessage
  /// Two user or assistant messages may not follow each other.
  case alternatingRoles
  /// The last message may not be the assistant's.
  case noPrefill
  /// Text must be a string, not a list of parts.
  case stringContent
  /// An assistant message in the Responses API must have the optional member `type`.
  case typedMessages
  /// The ID of a tool call may have at most 40 characters, as at OpenAI.
  case shortCallIDs
  /// The ID of a tool call must be nine letters or digits, as at Mistral.
  case nineCharacterCallIDs

  // MARK: Parameters

  /// The ``OptionalParameter`` with this path is refused.
  case unsupported(String, ModelAPI)
  /// `temperature` and `top_p` are refused together.
  case temperatureOrTopP
  /// The response format `json_object` is ignored unless it has a `schema`.
  case jsonModeNeedsSchema
  /// A `tool_choice` that requires a call is not enforced.
  case toolChoiceIgnored
  /// Anthropic's `tool_choice` that requires a call is refused.
  case noForcedTools
  /// Anthropic's `output_config.format` and strict tools are refused.
  case noStructuredOutput
  /// The model refuses every request to think.
  case noThinking
  /// One effort is refused. Without a replacement, the model uses its default.
  case effort(String, replacement: String?)
  /// Anthropic's adaptive thinking is accepted, and so is `budget_tokens`.
  case adaptiveThinking
  /// Anthropic's `budget_tokens` is refused.
  case adaptiveThinkingOnly
  /// Anthropic's adaptive thinking is refused.
  case budgetThinkingOnly

  // MARK: Reasoning in the history

  /// The provider reads `reasoning` and ignores `reasoning_content`.
  case reasoningField
  /// The provider may read either field without saying so, so a translated request has both.
  case unknownReasoningField
  /// A message with tool calls must have `reasoning_content`.
  case reasoningRequired
  /// The first tool call of a message must have Gemini's signature.
  case thoughtSignatureRequired
  /// Reasoning without a signature is refused.
  case signedReasoningOnly
  /// The reasoning was signed by another provider or account.
  case unverifiableReasoning

  /// An effort that the model lacks becomes the next higher one of `efforts`, or else the highest.
  static func replacing(effort: String, among efforts: [String]) -> Quirk {
    let higher = ModelRequest.efforts.drop { $0 != effort }.first(where: efforts.contains)
    return .effort(effort, replacement: higher ?? efforts.last)
  }

  /// The name of the case without its values, for logs and metric labels.
  var name: String { String("\(self)".prefix { $0 != "(" }) }

  /// The quirk that this one contradicts, and so replaces.
  var opposite: Quirk? {
    switch self {
    case .maxTokensOnly: .maxCompletionTokensOnly
    case .maxCompletionTokensOnly: .maxTokensOnly
    case .adaptiveThinkingOnly: .budgetThinkingOnly
    case .budgetThinkingOnly: .adaptiveThinkingOnly
    case .unsupported("messages.*.reasoning", .chat): .reasoningField
    case .unsupported("messages.*.reasoning_content", .chat): .reasoningRequired
    default: nil
    }
  }

  /// Whether `api` exists but cannot take a client's request.
  func rulesOut(_ api: ModelAPI, for request: RequestDraft) -> Bool {
    switch self {
    case .toolsNeedResponses(let evenWithoutEffort):
      guard api == .chat, !request.nodes("tools").isEmpty else { return false }
      if let effort = request.effort { return effort != "none" }
      return evenWithoutEffort || (request["thinking"]?["type"] ?? "disabled") != "disabled"
    case .searchNeedsResponses: return api == .chat && request.isWebSearch
    case .basicResponsesOnly:
      return api == .responses && request.api == .responses && !request.isBasicResponsesRequest
    case .messagesOnlyForTopK:
      guard api == .messages else { return false }
      let format = request["output_config"]?["format"] ?? request["output_format"]
      return request["top_k"] == nil || format != nil
    default: return false
    }
  }

  func repair(_ request: inout RequestDraft) {
    switch self {
    case .missingAPI, .basicResponsesOnly, .messagesOnlyForTopK, .incompleteResponsesEvents,
      .toolChoiceIgnored, .searchNeedsResponses, .noStructuredOutput, .adaptiveThinking:
      break
    case .noForcedTools:
      // What is left after ``RequiredCall`` is the choice of a tool that the provider runs.
      guard request.api == .messages, let type = request["tool_choice"]?["type"] else { return }
      if type == "any" || type == "tool" { request["tool_choice"] = ["type": "auto"] }
    case .toolsNeedResponses:
      // Such a request reaches Chat Completions only if the provider has no Responses API.
      if request.isTranslated, rulesOut(request.api, for: request) { request.effort = "none" }
    case .maxTokensOnly: request.moveLimit(from: "max_completion_tokens", to: "max_tokens")
    case .maxCompletionTokensOnly:
      request.moveLimit(from: "max_tokens", to: "max_completion_tokens")
    case .maximumLimit(let maximum):
      if let limit = request.limit, limit > maximum { request.limit = maximum }
    case .minimumLimit(let minimum, let api):
      // A client of this API gets the provider's error rather than more tokens than it allowed.
      guard request.isTranslated, request.api == api else { return }
      if let limit = request.limit, limit < minimum { request.limit = minimum }
    case .limitBeyondContext(let size):
      if request.api != .messages, let limit = request.limit, limit >= size { request.limit = nil }
    case .noDeveloperRole: ConversationRepair.renameDeveloperRole(in: &request)
    case .oneSystemMessage: ConversationRepair.keepOneSystemMessage(in: &request)
    case .noSystemMessage: ConversationRepair.removeSystemRole(in: &request)
    case .alternatingRoles: ConversationRepair.alternateRoles(in: &request)
    case .noPrefill: ConversationRepair.askToContinue(in: &request)
    case .typedMessages: ConversationRepair.addMessageTypes(in: &request)
    case .stringContent: ConversationRepair.joinTextParts(in: &request)
    case .shortCallIDs: ConversationRepair.replaceCallIDs(in: &request) { $0.utf8.count > 40 }
    case .nineCharacterCallIDs:
      ConversationRepair.replaceCallIDs(in: &request) { id in
        id.utf8.count != 9 || !id.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber) }
      }
    case .unsupported(let path, let api):
      guard request.api == api else { return }
      OptionalParameter.all.first { $0.path == path }?.remove(from: &request)
    case .temperatureOrTopP:
      if request.isTranslated, request["temperature"] != nil { request["top_p"] = nil }
    case .jsonModeNeedsSchema:
      guard request["response_format"] == ["type": "json_object"] else { return }
      request["response_format"]?["schema"] = ["type": "object"]
    case .noThinking:
      request.effort = nil
      request["reasoning"] = nil
      request["thinking"] = nil
    case .effort(let refused, let replacement):
      if request.effort == refused { request.effort = replacement }
    case .adaptiveThinkingOnly: ReasoningRepair.useAdaptiveThinking(in: &request)
    case .budgetThinkingOnly: ReasoningRepair.useThinkingBudget(in: &request)
    case .reasoningField: ReasoningRepair.copyToReasoningField(in: &request)
    case .unknownReasoningField:
      if request.isTranslated { ReasoningRepair.copyToReasoningField(in: &request) }
    case .reasoningRequired: ReasoningRepair.addMissingReasoning(in: &request)
    case .thoughtSignatureRequired: ReasoningRepair.addMissingThoughtSignatures(in: &request)
    case .signedReasoningOnly: ReasoningRepair.removeReasoning(in: &request) { $0.isEmpty }
    case .unverifiableReasoning: ReasoningRepair.removeReasoning(in: &request) { _ in true }
    }
  }
}
