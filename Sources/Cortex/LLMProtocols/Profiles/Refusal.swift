import JSON

/// A provider's error and the request that caused it, from which a ``Quirk`` may follow.
///
/// Providers word the same refusal differently, so each kind is recognized by its subject and a
/// class of words. What one client sent must not degrade the requests of others: an invalid value
/// reveals nothing, and a doubtful diagnosis applies to its own request only.
struct Refusal {
  struct Diagnosis {
    var quirks: [Quirk]
    /// Whether the quirks hold for the model, and not only for this request.
    var isLasting = true

    /// The kind of error is known, and no repair helps.
    static let unrepairable = Self(quirks: [])
  }

  private let status: Int
  private let error: ErrorObject
  private let request: RequestDraft
  /// The message, `param` and `code`, without the model's name.
  private let text: ErrorText

  init(_ error: APIError, of request: RequestDraft) {
    status = error.status
    self.error = error.error
    self.request = request
    // OpenRouter reports the error of the provider behind it in `metadata.raw`.
    let raw = error.error.extensions["metadata"]?["raw"]?.string
    var message = [error.error.message, raw, error.error.param, error.error.code]
      .compactMap { $0?.prefix(8192) }.joined(separator: " : ")
    if let model = request["model"]?.string, !model.allSatisfy(\.isLetter), model.utf8.count > 2 {
      message.replace(model, with: "")
    }
    text = ErrorText(message)
  }

  /// The first kind that matches decides. An error that quotes a client's text therefore cannot
  /// teach one quirk and then be cured by another.
  var diagnosis: Diagnosis? {
    let kinds = [
      contextOverflow, wrongAPI, reasoningInHistory, tokenLimit, forcedTool, thinking, effort,
      callIDs, roles,
      unsupportedParameters, stringContent, incompleteAPI, anyEffort,
    ]
    for kind in kinds {
      if let diagnosis = kind() { return diagnosis }
    }
    return nil
  }

  /// Whether the provider says that it does not know a field at all.
  private var saysUnknown: Bool {
    text.has(
      "unknown*", "unrecogni*", "unexpected", "extra", "extra_forbidden", "additional propert*",
      "not permitted", "not recogni*", "no such")
  }

  private var saysUnsupported: Bool {
    saysUnknown
      || text.has(
        "unsupported*", "not support*", "t support*", "not allowed", "not accept*", "not enabled",
        "not available", "not implemented", "no longer", "deprecated", "only supported",
        "not currently supported", "not yet supported", "not a valid parameter",
        "not a supported", "invalid parameter", "invalid field", "only available", "cannot be used",
        "t be used", "must not be included", "not configurable", "not have", "invalid for",
        "not valid for", "not applicable")
  }

  // MARK: APIs

  private func wrongAPI() -> Diagnosis? {
    let missing = Diagnosis(quirks: [.missingAPI(request.api)])
    let namesResponses = text.has("v1 responses", "responses api", "responses endpoint")
    if request.api == .chat,
      namesResponses || text.has("use responses", "reasoning_effort to none"),
      text.has("tool*", "function*")
    {
      return Diagnosis(quirks: [.toolsNeedResponses(evenWithoutEffort: request.effort == nil)])
    }
    // Azure and some proxies report this with status 400 or 500.
    let refusesPath = text.has(
      "unknown endpoint", "unsupported endpoint", "unknown path", "unsupported path",
      "no route for", "operation is unsupported", "convert_request_failed")
    if status == 405 || status == 501 || refusesPath { return missing }
    let namesAPI = namesResponses || text.has("chat completions", "chatcompletion*", "v1 messages")
    let isAboutModel = text.has("model*", "deployment*")
    if namesAPI, isAboutModel, saysUnsupported || text.has("not accessible", "not work"),
      ["", "model"].contains(error.param ?? ""), namedParameters.isEmpty,
      !text.has("parameter*", "tool*", "image*", "audio", "file*", "role")
    {
      let needsResponses = request.api == .chat && namesResponses
      return needsResponses ? Diagnosis(quirks: missing.quirks + [.missingAPI(.messages)]) : missing
    }
    // The request may refer to a stored object that does not exist.
    let isAboutObject =
      error.param?.isEmpty == false || text.has("item", "previous*", "conversation", "container")
      || text.has("id") && !text.has("request id")
    guard status == 404, !isAboutModel, !isAboutObject else { return nil }
    let isAboutPath = text.has(
      "not found", "not_found", "no explanation", "url", "unknown_url", "route", "path", "endpoint",
      "cannot post")
    return isAboutPath || namesAPI || saysUnsupported ? missing : nil
  }

  /// A server that converts Responses or Messages to Chat Completions knows only part of them.
  /// OpenAI, which knows everything, names the invalid field in `param`.
  private func incompleteAPI() -> Diagnosis? {
    guard request.api != .chat, !request.isTranslated,
      error.param.map({ $0.isEmpty || $0.hasSuffix("type") }) ?? true,
      text.has("tool", "tools", "item", "input", "block", "content")
    else { return nil }
    if request.api == .responses, !request.isBasicResponsesRequest, text.has("type", "types"),
      saysUnsupported || text.has("must be", "should be", "determine", "only")
    {
      return Diagnosis(quirks: [.basicResponsesOnly])
    }
    if text.has("determine type"), request.isChanged(by: .typedMessages) {
      return Diagnosis(quirks: [.typedMessages])
    }
    guard status != 404, saysUnsupported || text.has("type", "should be", "not an") else {
      return nil
    }
    return Diagnosis(quirks: [.missingAPI(request.api)], isLasting: false)
  }

  // MARK: The output token limit

  private var isAboutLimit: Bool {
    text.has(
      "max_tokens", "max_completion_tokens", "max_output_tokens", "max_new_tokens", "maxtokens",
      "maxoutputtokens", "max tokens", "maximum tokens", "output token*", "completion token*")
  }

  /// vLLM and others count the limit against the context, even if the prompt leaves room.
  private func contextOverflow() -> Diagnosis? {
    guard error.isContextOverflow else { return nil }
    let numbers = text.numbers
    guard let limit = request.limit, numbers.contains(limit),
      isAboutLimit || text.has("completion", "output"),
      let window = numbers.first(where: { $0 != limit }), window >= 256
    else { return .unrepairable }
    if limit >= window { return Diagnosis(quirks: [.limitBeyondContext(window)]) }
    // With little room left, the client should rather shorten its history.
    guard numbers.contains(where: { $0 != limit && $0 <= window - 1024 }) else {
      return .unrepairable
    }
    return Diagnosis(quirks: [.limitBeyondContext(limit)], isLasting: false)
  }

  private func tokenLimit() -> Diagnosis? {
    guard isAboutLimit, !text.has("budget_tokens"), let limit = request.limit else { return nil }
    guard limit > 0 else { return .unrepairable }
    let numbers = text.numbers
    if let bound = numbers.filter({ $0 > 64 && $0 < limit }).max() {
      let maximum = text.has("exclusive") ? bound - 1 : bound
      // Some bounds depend on the prompt, or on whether the response is streamed.
      let isLasting =
        bound >= 256 && !text.has("stream*", "prompt", "remaining", "afford", "input tokens")
      return Diagnosis(quirks: [.maximumLimit(maximum)], isLasting: isLasting)
    }
    if let minimum = numbers.filter({ $0 > limit && $0 <= 64 }).min() {
      return Diagnosis(quirks: [.minimumLimit(minimum, request.api)])
    }
    let suggestsNew = text.has(
      "use max_completion_tokens", "by max_completion_tokens", "requires max_completion_tokens")
    guard saysUnsupported || suggestsNew || text.has("instead") else { return .unrepairable }
    let sentNew = request["max_completion_tokens"] != nil
    let refusesOld = (suggestsNew || text.has("max_tokens")) && request["max_tokens"] != nil
    return Diagnosis(
      quirks: refusesOld ? [.maxCompletionTokensOnly] : sentNew ? [.maxTokensOnly] : [])
  }

  // MARK: Reasoning

  private func reasoningInHistory() -> Diagnosis? {
    let isMissing = text.has("missing", "passed back", "required", "must be provided")
    if text.has("thought_signature", "thought signature", "thoughtsignature"), isMissing {
      return Diagnosis(quirks: [.thoughtSignatureRequired])
    }
    if request.api == .chat {
      guard text.has("reasoning_content", "reasoning content") else { return nil }
      // Some servers read `reasoning` as another name of the same field.
      if text.has("duplicate", "both") {
        return Diagnosis(quirks: [.unsupported("messages.*.reasoning", .chat)])
      }
      return isMissing ? Diagnosis(quirks: [.reasoningRequired]) : nil
    }
    // Anthropic wants the thinking that preceded a tool call, which another model does not have.
    if text.has("expected thinking or", "start with a thinking block") {
      return Diagnosis(quirks: [.noThinking], isLasting: false)
    }
    guard
      text.has("thinking", "redacted_thinking") && text.has("signature", "invalid data")
        || text.has("encrypted content", "invalid_encrypted_content", "rs_*")
        || text.has("content") && text.has("maximum length 0")
    else { return nil }
    return request.isChanged(by: .signedReasoningOnly)
      ? Diagnosis(quirks: [.signedReasoningOnly], isLasting: text.has("signature", "length 0"))
      : Diagnosis(quirks: [.unverifiableReasoning], isLasting: false)
  }

  private func thinking() -> Diagnosis? {
    if request.api == .messages, text.has("adaptive") {
      let isAdaptive = request["thinking"]?["type"] == "adaptive"
      guard saysUnsupported || text.has("not match", "should be", "use") else { return nil }
      if isAdaptive { return Diagnosis(quirks: [.budgetThinkingOnly]) }
      return request["thinking"]?["type"] == "enabled"
        ? Diagnosis(quirks: [.adaptiveThinkingOnly]) : .unrepairable
    }
    let cannotThink = text.has(
      "support thinking", "support reasoning", "thinking is not", "reasoning is not",
      "thinking level", "thinking_level", "thinking mode", "reasoning capab*", "thinking capab*")
    let field = ["thinking", "reasoning"].first { request[$0] != nil && text.names($0) }
    guard cannotThink || field != nil, saysUnsupported, listedEfforts.isEmpty, hasValidEffort,
      !text.has("summar*", "context", "messages", "disabled", "display", "tool*", "temperature"),
      !text.has("top_p", "top_k", "value", "type", "effort")
    else { return nil }
    // A model that thinks also refuses the field of another API, or an unknown member of its own.
    let isOwnField = request.isTranslated || request.api != .chat && error.param == field
    return Diagnosis(quirks: [.noThinking], isLasting: cannotThink || isOwnField)
  }

  private var hasValidEffort: Bool { request.effort.map(ModelRequest.efforts.contains) ?? true }

  private var listedEfforts: [String] { ModelRequest.efforts.filter { text.has($0) } }

  /// One effort is refused. The refusal of the whole parameter is left to `unsupportedParameters`.
  private func effort() -> Diagnosis? {
    guard let sent = request.effort,
      text.has("reasoning_effort", "effort", "reasoning", "think*", "level*"),
      !text.has("temperature", "top_p", "summar*")
    else { return nil }
    guard hasValidEffort else { return .unrepairable }
    let listed = listedEfforts
    guard !listed.isEmpty || text.has("effort", "reasoning_effort") && text.has("value") else {
      return nil
    }
    // Without a list, a rare effort is replaced by a common one. Reasoning is never turned off.
    let common = ["low", "medium", "high"]
    let offered = listed.filter { $0 != sent && $0 != "none" }
    let efforts = offered.isEmpty && !common.contains(sent) ? common : offered
    return Diagnosis(
      quirks: [.replacing(effort: sent, among: efforts)],
      isLasting: !text.has("tool*", "combination", "disabled"))
  }

  /// The error is about the effort, in unknown words. Only the effort that was sent is given up.
  private func anyEffort() -> Diagnosis? {
    guard let sent = request.effort, hasValidEffort,
      text.has("reasoning_effort", "effort", "think", "thinking", "reasoning model*"),
      !text.has("block*", "messages", "temperature", "top_p", "top_k", "summar*", "budget*")
    else { return nil }
    return Diagnosis(
      quirks: [.effort(sent, replacement: nil)], isLasting: !text.has("tool*", "when", "combin*"))
  }

  // MARK: Messages

  /// Template errors rarely say which rule was broken, so the mildest repair that changes the
  /// request is tried first.
  private func roles() -> Diagnosis? {
    if text.has("prefill*"), request.isChanged(by: .noPrefill) {
      return Diagnosis(quirks: [.noPrefill])
    }
    let isAboutOrder = text.has(
      "beginning", "first", "start", "one system", "single", "multiple", "precede", "after",
      "at most one", "more than one", "position")
    let mustAlternate = text.has("alternat*", "successive", "consecutive", "interleave")
    let isInvalid = saysUnsupported || text.has("invalid", "should be", "one of", "only", "must be")
    let endsWithSystem = text.has("last role", "last message") && request.roles.last == "system"
    let repairs: [Quirk]
    if mustAlternate, text.has("role*", "message*") {
      repairs = [.oneSystemMessage, .alternatingRoles, .noSystemMessage]
    } else if text.has("system") && isAboutOrder || endsWithSystem {
      repairs = [.oneSystemMessage]
    } else if text.has("role", "roles", "system message*", "system prompt*", "developer"),
      isInvalid, !text.has("property", "tool_call*", "image*", "content", "empty")
    {
      repairs = [.noDeveloperRole, .oneSystemMessage, .noSystemMessage]
    } else {
      return nil
    }
    let known = ["", "system", "developer", "user", "assistant", "tool", "function"]
    guard request.roles.allSatisfy(known.contains),
      let quirk = repairs.first(where: request.isChanged)
    else { return .unrepairable }
    // A conversation that starts with the assistant also fails to alternate.
    let startsWithUser = request.roles.first { $0 == "user" || $0 == "assistant" } == "user"
    return Diagnosis(quirks: [quirk], isLasting: quirk != .noSystemMessage || startsWithUser)
  }

  private func callIDs() -> Diagnosis? {
    guard request.api == .chat, text.has("tool_call*", "tool call"), text.has("id", "tool_call_id")
    else { return nil }
    if text.has("length of 9") { return Diagnosis(quirks: [.nineCharacterCallIDs]) }
    return text.has("too long") ? Diagnosis(quirks: [.shortCallIDs]) : nil
  }

  private func stringContent() -> Diagnosis? {
    guard request.api == .chat, text.has("content", "messages"), text.has("string", "str"),
      !text.has("too long", "too short", "empty", "string_above_max_length")
    else { return nil }
    return Diagnosis(quirks: [.stringContent])
  }

  // MARK: Parameters

  private func forcedTool() -> Diagnosis? {
    guard text.has("tool_choice"), saysUnsupported, request.isChanged(by: .noForcedTools) else {
      return nil
    }
    return Diagnosis(quirks: [.noForcedTools])
  }

  /// The optional parameters that the error names and that a repair can remove.
  private var namedParameters: [OptionalParameter] {
    let named = OptionalParameter.all.filter {
      text.names($0.name) && request.isChanged(by: .unsupported($0.path, request.api))
    }
    let exact = named.filter { $0.path == error.param }
    return exact.isEmpty ? named : exact
  }

  private func unsupportedParameters() -> Diagnosis? {
    if text.has("temperature"), text.has("top_p"), text.has("both", "only one", "together") {
      return Diagnosis(quirks: [.temperatureOrTopP])
    }
    let isFixed = text.has("only the default", "only be set to 1", "only 1")
    // OpenAI reports this as an unsupported value, but it applies to all values.
    if error.param == "reasoning.summary", text.has("verified") {
      return Diagnosis(quirks: [.unsupported("reasoning.summary", request.api)])
    }
    guard saysUnsupported || isFixed else { return nil }
    var named = namedParameters
    // These have one member that the gateway writes, and the provider may name either.
    if text.has("include_usage"), named.isEmpty {
      named = OptionalParameter.all.filter { $0.path == "stream_options" }
    } else if text.has("output_config"), named.isEmpty {
      named = OptionalParameter.all.filter { $0.path == "output_config.effort" }
    }
    guard !named.isEmpty else { return nil }
    // Other values of the parameter may work.
    let message = error.message.lowercased()
    let values = named.compactMap { request[$0.path]?.string }
    let quotesValue =
      !saysUnknown && values.contains { $0 != "auto" && message.contains($0.lowercased()) }
    let isAboutValue = quotesValue || text.has("value", "values", "variant", "unsupported_value")
    guard isFixed || text.has("extra inputs") || !isAboutValue else { return .unrepairable }
    let isConditional = text.has("when", "unless", "while", "tool", "tools") && !saysUnknown
    // Other streams must not lose their usage because of what one client put into the options.
    let isAboutClientOptions =
      named.contains { $0.path == "stream_options" }
      && (request["stream"] != true || request["stream_options"] != ["include_usage": true])
    return Diagnosis(
      quirks: named.map { .unsupported($0.path, request.api) },
      isLasting: !isConditional && !isAboutClientOptions)
  }
}
