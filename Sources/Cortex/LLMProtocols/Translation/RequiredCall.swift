import JSON

/// Gets the tool call that a request requires from a provider that ignores or refuses `tool_choice`.
///
/// If one tool must be called, the model writes its arguments as text in an enforced format. If it
/// chooses among several, the response is only checked for a call.
struct RequiredCall: Sendable {
  /// The provider's name for the tool whose arguments the model writes as its text.
  private var tool: String?
  private var hasCall = false
  private var isInCall = false
  private var arguments = JSONObjectScanner()

  /// Replaces the request's choice with what the provider obeys.
  ///
  /// - Throws: Status 400 if the choice names none of the tools.
  init(adapting request: inout ModelRequest, to quirks: ProviderQuirks) throws(APIError) {
    if case .tool(let name) = request.toolChoice {
      request.tools.removeAll { $0.name != name }
      guard !request.tools.isEmpty else {
        throw .invalidRequest(
          "tool_choice: Input should be one of the request's tools", param: "tool_choice")
      }
    }
    var schemas = StrictSchemas()
    guard request.tools.count == 1, let only = request.tools.first,
      quirks.ignoresToolChoice || quirks.hasStructuredOutput && schemas.add(only.parameters) != nil
    else {
      if quirks.ignoresToolChoice { return }
      request.toolChoice = .auto
      request.addInstruction(
        "Respond by calling a tool. A response without a tool call is invalid.")
      return
    }
    let instruction =
      "Call the function \(only.name). \(only.description?.decoded ?? "")\n"
      + "Respond only with its arguments, as JSON of this schema: \(only.parameters.text)"
    request.messages.append([.text(JSONString(instruction))], as: .user)
    request.outputFormat = .jsonSchema(name: "arguments", schema: only.parameters, isStrict: nil)
    // The definition stays, because the history may have calls of the tool.
    request.tools[0].isStrict = nil
    request.toolChoice = ModelRequest.ToolChoice.none
    if quirks.ignoresToolChoice {
      request.tools = []
      request.toolChoice = nil
    }
    tool = only.name
  }

  /// Returns the kind under which the client gets the part that starts.
  mutating func start(_ kind: PartKind) -> PartKind {
    let kind =
      tool.flatMap { kind == .text ? .toolCall(id: ToolCallID(""), name: $0) : nil } ?? kind
    isInCall = kind.isToolCall
    if isInCall { hasCall = true }
    return kind
  }

  mutating func add(_ text: RawText) {
    if isInCall { arguments.add(text.decoded.utf8) }
  }

  /// Returns the stop reason for the client.
  ///
  /// - Throws: Status 502 if the model has finished without a complete call.
  func finish(_ reason: StopReason) throws(APIError) -> StopReason {
    if reason == .maximumTokens || reason == .refusal { return reason }
    guard tool == nil ? hasCall : arguments.isComplete else {
      throw .badGateway("The model did not call a tool, and its server cannot enforce tool_choice.")
    }
    return .toolUse
  }
}
