/// Checks that a response has the tool call that its request requires, for a provider that does not.
struct RequiredCall: Sendable {
  /// The provider's name for the tool whose arguments the model writes as its text; see
  /// ``ModelRequest/replaceToolChoiceWithFormat()``. Nil if the model chooses among several.
  let tool: String?
  private var hasCall = false
  private var isInCall = false
  private var arguments = JSONObjectScanner()

  init(tool: String?) { self.tool = tool }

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
