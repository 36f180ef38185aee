import JSON
import LLMProtocols
import TestSupport
import Testing

/// A request, a provider's error for it as users have reported it, and the expected repair.
struct RefusalCase: Sendable, CustomTestStringConvertible {
  let message: String
  /// Members of the request, with single quotes.
  let sent: String
  /// The members after the repair, or nil if the error must reveal nothing.
  let repaired: String?
  var api = ModelAPI.chat
  var param: String?
  var isTranslated = true
  var isLasting = true

  var testDescription: String { message }

  var error: APIError { APIError(status: 400, ErrorObject(message, type: "error", param: param)) }

  init(
    _ message: String, _ sent: String, _ repaired: String?, api: ModelAPI = .chat,
    param: String? = nil, isTranslated: Bool = true, isLasting: Bool = true
  ) {
    (self.message, self.sent, self.repaired, self.api) = (message, sent, repaired, api)
    (self.param, self.isTranslated, self.isLasting) = (param, isTranslated, isLasting)
  }
}

/// Parses the members of an object, which are written with single quotes.
func object(members: String) throws -> JSONNode {
  try json("{" + members.replacing("'", with: "\"") + "}")
}

extension ProviderQuirks {
  func repaired(_ root: JSONNode, api: ModelAPI, isTranslated: Bool) throws -> JSONValue {
    try JSONValue(repair(root.document, api: api, isTranslated: isTranslated)?.root ?? root)
  }
}

@Suite struct RefusalTests {
  private static let generic = ProviderProfile.generic.quirks
  private static let large = "'max_tokens':32000"
  private static let clamped = "'max_tokens':8192"

  static let limits: [RefusalCase] = [
    .init(
      "Unsupported parameter: 'max_tokens' is not supported with this model. Use 'max_completion_tokens' instead.",
      "'max_tokens':3", "'max_completion_tokens':3", isTranslated: false),
    .init(
      "Unrecognized request argument supplied: max_completion_tokens", "'max_completion_tokens':3",
      "'max_tokens':3"),
    .init(
      "'max_tokens' was replaced by 'max_completion_tokens'", "'max_tokens':3",
      "'max_completion_tokens':3"),
    .init("Invalid max_tokens value, the valid range of max_tokens is [1, 8192]", large, clamped),
    .init(
      "max_tokens is too large: 32000. This model supports at most 8,192 completion tokens.", large,
      clamped),
    .init(
      "`max_tokens` must be less than or equal to `8192`, the maximum value for `max_tokens` is less than the `context_window` for this model",
      large, clamped),
    .init(
      "it has a maxOutputTokens value of 32000 but the supported range is from 1 (inclusive) to 8193 (exclusive)",
      large, clamped),
    .init(
      "max_tokens: 32000 > 8192, which is the maximum allowed number of output tokens for claude-3-5-haiku-20241022",
      large + ",'thinking':{'type':'enabled','budget_tokens':16000}",
      clamped + ",'thinking':{'type':'enabled','budget_tokens':4096}", api: .messages),
    .init(
      "Invalid 'max_output_tokens': integer below minimum value. Expected a value >= 16, but got 1 instead.",
      "'max_output_tokens':1", "'max_output_tokens':16", api: .responses),
    .init(
      "max_tokens=32000 cannot be greater than max_model_len=max_total_tokens=4096.", large, ""),
    .init(
      "This model's maximum context length is 40000 tokens. However, you requested 32000 output tokens and your prompt contains at least 8001 input tokens, for a total of at least 40001 tokens.",
      large, "", isLasting: false),
    .init(
      "This model's maximum context length is 16384 tokens. However, you requested 122946 tokens (112946 in the messages, 10000 in the completion).",
      "'max_tokens':10000", nil),
    .init("max_tokens参数非法：限制数值范围[1,8192]", large, clamped),
    .init("max_tokens must be at least 1", "'max_tokens':0", nil),
    .init("max_tokens: invalid type at line 1 column 5123", large, nil),
  ]

  private static let high = "'reasoning_effort':'high'"

  static let reasoning: [RefusalCase] = [
    .init(#""smollm2" does not support thinking"#, high, "", isTranslated: false),
    .init(
      #""smollm2" does not support thinking"#, "'reasoning':{'effort':'low','summary':'auto'}", "",
      api: .responses),
    .init(
      #""smollm2" does not support thinking"#,
      "'thinking':{'type':'adaptive'},'output_config':{'effort':'high'}", "", api: .messages),
    .init("Unrecognized request argument supplied: reasoning_effort", high, ""),
    .init("Thinking level is not supported for this model.", high, ""),
    .init("Unable to submit request because thinking_level is not supported", high, ""),
    .init("This is not a reasoning model.", high, ""),
    .init("该模型不支持 reasoning_effort 参数", high, ""),
    .init(
      "Unknown parameter: 'thinking'.", "'thinking':{}", "", param: "thinking", isTranslated: false,
      isLasting: false),
    .init(
      "Unknown parameter: 'reasoning.x'.", "'reasoning':{'x':1}", "", api: .responses,
      param: "reasoning.x", isTranslated: false, isLasting: false),
    .init("Model grok-4 does not support parameter reasoningEffort.", high, ""),
    .init("`reasoning_effort` must be one of `none` or `default`", high, ""),
    .init(
      "Unsupported parameter: 'reasoning.effort' is not supported with this model.",
      "'reasoning':{'effort':'low'}", "", api: .responses, param: "reasoning.effort"),
    .init(
      "This model does not support the effort parameter.", "'output_config':{'effort':'high'}", "",
      api: .messages),
    .init(
      #"invalid reasoning value: 'xhigh' (must be "high", "medium", "low", "max", or "none")"#,
      "'reasoning_effort':'xhigh'", "'reasoning_effort':'max'"),
    .init(
      "Unsupported value: 'reasoning_effort' does not support 'minimal' with this model. Supported values are: 'none', 'low', 'medium', and 'high'.",
      "'reasoning_effort':'minimal'", "'reasoning_effort':'low'"),
    .init(
      "body.reasoning_effort: Input should be 'low', 'medium' or 'high'",
      "'reasoning_effort':'max'", high),
    .init(
      "Unknown reasoning_effort: max", "'reasoning_effort':'max'", high),
    .init("Unsupported reasoning_effort: banana", "'reasoning_effort':'banana'", nil),
    .init(
      #""thinking.type.enabled" is not supported for this model. Use "thinking.type.adaptive" and "output_config.effort" to control thinking behavior."#,
      "'thinking':{'type':'enabled','budget_tokens':1024}",
      "'thinking':{'type':'adaptive','display':'summarized'},'output_config':{'effort':'low'}",
      api: .messages),
    .init(
      "adaptive thinking is not supported on this model",
      "'max_tokens':4096,'thinking':{'type':'adaptive'}",
      "'max_tokens':4096,'thinking':{'type':'enabled','budget_tokens':2048}", api: .messages),
  ]

  static let history: [RefusalCase] = [
    .init(
      "The `reasoning_content` in the thinking mode must be passed back to the API.",
      "'messages':[{'role':'assistant','tool_calls':[{}]}]",
      "'messages':[{'role':'assistant','tool_calls':[{}],'reasoning_content':' '}]"),
    .init(
      "'messages.1' : for 'role:assistant' the following must be satisfied[('messages.1' : property 'reasoning_content' is unsupported)]",
      "'messages':[{'role':'assistant','reasoning_content':'r'}]",
      "'messages':[{'role':'assistant'}]", isTranslated: false),
    .init(
      "duplicate field `reasoning_content` at line 1 column 200",
      "'messages':[{'reasoning_content':'r','reasoning':'r'}]",
      "'messages':[{'reasoning_content':'r'}]"),
    .init(
      "Function call is missing a thought_signature in functionCall parts.",
      "'messages':[{'tool_calls':[{},{}]}]",
      "'messages':[{'tool_calls':[{'extra_content':{'google':{'thought_signature':'skip_thought_signature_validator'}}},{}]}]"
    ),
    .init(
      "messages.1.content.0: Invalid `signature` in `thinking` block",
      "'messages':[{'content':[{'type':'thinking','signature':''},{'type':'thinking','signature':'s'}]}]",
      "'messages':[{'content':[{'type':'thinking','signature':'s'}]}]", api: .messages),
    .init(
      "The encrypted content gAAA...GDc= could not be verified.",
      "'input':[{'type':'reasoning','encrypted_content':'g'},{'id':'fc_1','call_id':'c'}]",
      "'input':[{'call_id':'c'}]", api: .responses, isLasting: false),
    .init(
      "Invalid 'input[0].content': array too long. Expected an array with maximum length 0, but got an array with length 1 instead.",
      "'input':[{'type':'reasoning','id':'rs_1','content':[{}]},{'type':'reasoning','id':'rs_2'}]",
      "'input':[{'type':'reasoning','id':'rs_2'}]", api: .responses),
  ]

  /// Returns messages whose contents are `a`, `b` and so on, unless one follows a colon.
  private static func messages(_ roles: String...) -> String {
    let list = zip(roles, "abcdef").map { role, letter in
      let pieces = role.split(separator: ":")
      let content = (pieces.count > 1 ? pieces[1] : "\(letter)").map { "\($0)" }
      return "{'role':'\(pieces[0])','content':'\(content.joined(separator: "\\n\\n"))'}"
    }
    return "'messages':[\(list.joined(separator: ","))]"
  }

  static let roles: [RefusalCase] = [
    .init(
      "Error: Jinja Exception: System message must be at the beginning.",
      messages("system", "developer", "user", "system", "assistant"),
      messages("system:ab", "user:cd", "assistant:e"), isTranslated: false),
    .init(
      "messages[0].role: unknown variant `developer`, expected one of `system`, `user`, `assistant`, `tool`",
      messages("developer", "user"), messages("system", "user")),
    .init("Unexpected message role.", messages("developer", "user"), messages("system", "user")),
    .init(
      "Expected last role User or Tool for serving but got system", messages("user", "system"),
      messages("user:ab")),
    .init("System role not supported", messages("system", "user"), messages("user:ab")),
    .init(
      "Conversation roles must alternate user/assistant/user/assistant/...",
      messages("system", "user", "user"), messages("system", "user:bc")),
    .init("Unexpected message role.", messages("system", "wizard"), nil),
    .init(
      "Tool call id was call_a but must be a-z, A-Z, 0-9, with a length of 9.",
      "'messages':[{'tool_calls':[{'id':'call_a'},{'id':'abcDEF123'}]},{'tool_call_id':'call_a'}]",
      "'messages':[{'tool_calls':[{'id':'95ec03239'},{'id':'abcDEF123'}]},{'tool_call_id':'95ec03239'}]"
    ),
    .init(
      "Invalid parameter: messages with role 'tool' must be a response to a preceeding message with 'tool_calls'.",
      messages("system", "tool"), nil),
    .init(
      "messages[0]: invalid type: sequence, expected a string",
      "'messages':[{'role':'user','content':[{'text':'a'},{'text':'b'}]}]", messages("user:ab")),
  ]

  static let parameters: [RefusalCase] = [
    .init(
      #"Invalid JSON payload received. Unknown name "top_k": Cannot find field. Unknown name "user": Cannot find field."#,
      "'top_k':5,'user':'u','top_p':1", "'top_p':1"),
    .init(
      "[{'type': 'extra_forbidden', 'loc': ('body', 'stream_options'), 'msg': 'Extra inputs are not permitted', 'input': {'top_k': 5}}]",
      "'top_k':5,'stream':true,'stream_options':{'include_usage':true}", "'top_k':5,'stream':true"),
    .init(
      "Unknown parameter: 'stream_options.x'.", "'stream':true,'stream_options':{'x':1}",
      "'stream':true", isTranslated: false, isLasting: false),
    .init(
      "Flex is not available for this model.", "'service_tier':'flex'", nil, param: "service_tier"),
    .init(
      "Unsupported value: 'temperature' does not support 0.5 with this model. Only the default (1) value is supported.",
      "'temperature':0.5", ""),
    .init("`temperature` is deprecated for this model.", "'temperature':0.5", "", api: .messages),
    .init(
      "`temperature` and `top_p` cannot both be specified for this model.",
      "'temperature':1,'top_p':1", "'temperature':1", api: .messages),
    .init(
      "tools.0.function.strict: Extra inputs are not permitted",
      "'tools':[{'function':{'name':'f','strict':true}}]", "'tools':[{'function':{'name':'f'}}]"),
    .init(
      "Your organization must be verified to generate reasoning summaries. : unsupported_value",
      "'reasoning':{'effort':'low','summary':'auto'}", "'reasoning':{'effort':'low'}",
      api: .responses, param: "reasoning.summary"),
    .init("Unsupported parameter: 'top_p'", "'top_p':0.5", nil, isTranslated: false),
    .init("Extra inputs are not permitted, field: 'top_k', value: 5", "'top_k':5", ""),
    .init("Unknown parameter: 'store'.", "'store':true", nil),
    .init("Invalid 'temperature': decimal above maximum value.", "'temperature':5", nil),
    .init("Unsupported service_tier: flex", "'service_tier':'flex'", nil),
    .init("This user is not allowed to do that.", "'user':'u'", nil),
  ]

  private static let all = limits + reasoning + history + roles + parameters

  @Test(arguments: all)
  func aRefusalIsRepaired(_ refusal: RefusalCase) throws {
    let (api, isTranslated) = (refusal.api, refusal.isTranslated)
    let request = try object(members: refusal.sent)
    let adapted = Self.generic.adapted(
      to: refusal.error, request: request, api: api, isTranslated: isTranslated)
    let expected = try refusal.repaired.map { try JSONValue(object(members: $0)) }
    let repaired = try adapted?.repaired(request, api: api, isTranslated: isTranslated)
    #expect(repaired.map { text($0.encoded) } == expected.map { text($0.encoded) })
    guard let adapted else { return }
    #expect(adapted.lasting == (refusal.isLasting ? adapted : Self.generic))
  }

  @Test(arguments: [
    (404, "404 page not found", true), (404, #"{"detail":"Not Found"}"#, true), (404, "", true),
    (404, #"{"error":{"message":"Invalid URL (POST /v1/responses)"}}"#, true), (405, "", true),
    (400, #"{"error":{"message":"This model is not supported in v1/responses."}}"#, true),
    (404, #"{"error":{"message":"Invalid URL (request id: 1)"}}"#, true),
    (500, #"{"error":{"message":"not implemented","code":"convert_request_failed"}}"#, true),
    (400, #"{"error":{"message":"The requested operation is unsupported."}}"#, true),
    (404, #"{"error":{"message":"Files [file-1] were not found","param":"input"}}"#, false),
    (404, #"{"error":{"message":"model 'nope' not found"}}"#, false),
    (404, #"{"error":{"message":"Item with id 'msg_1' not found."}}"#, false),
    (404, #"{"error":{"code":"DeploymentNotFound","message":"Not found."}}"#, false),
  ])
  func aMissingPathLeadsToAnotherAPI(status: Int, body: String, isMissing: Bool) throws {
    let request = try object(members: "'model':'nope'")
    let error = APIError.upstream(status: status, body: bytes(body))
    var quirks = Self.generic
    let adapted = quirks.adapted(to: error, request: request, api: .responses, isTranslated: false)
    #expect(adapted?.api(for: .responses, request: request) == (isMissing ? .chat : nil))
    quirks.useOnly([.responses])
    #expect(
      quirks.adapted(to: error, request: request, api: .responses, isTranslated: false) == nil)
  }

  @Test(arguments: [
    "'type' of tool must be 'function'", "Cannot determine type of 'item'",
    "tool type namespace not supported", #"input[0]: unknown input item type: "additional_tools""#,
  ])
  func onlyRequestsBeyondABasicResponsesAPIMove(message: String) throws {
    let codex = try object(members: "'tools':[{'type':'namespace'}]")
    let adapted = try #require(
      Self.generic.adapted(
        to: .invalidRequest(message), request: codex, api: .responses, isTranslated: false))
    #expect(adapted.lasting.api(for: .responses, request: codex) == .chat)
    let basic = try object(members: "'tools':[{'type':'function'}]")
    #expect(adapted.api(for: .responses, request: basic) == .responses)
  }

  @Test func randomErrorsAndRequestsGiveValidJSON() throws {
    var random = SeededRandom(seed: 1)
    let words = Self.all.map(\.message).joined(separator: " ").split(separator: " ")
    let odd: [JSONValue] = [.null, -1, "", [], [:], [.null, 1, []], ["type": 1]]
    func mutated(_ value: JSONValue) -> JSONValue {
      if Int.random(in: 0..<12, using: &random) == 0 {
        return odd.randomElement(using: &random) ?? 0
      }
      if let elements = value.array { return .array(elements.map(mutated)) }
      var value = value
      for (key, member) in value.object?.members ?? [] { value[key] = mutated(member) }
      return value
    }
    for _ in 0..<Soak.size(20, soaking: 2000) {
      var quirks = try #require(ProviderProfile.all.randomElement(using: &random)).quirks
      for var refusal in Self.all.shuffled(using: &random) {
        var members = try JSONValue(object(members: refusal.sent))
        for (key, value) in members.object?.members ?? [] { members[key] = mutated(value) }
        let request = try json(text(members.encoded))
        let noise = (0..<3).compactMap { _ in words.randomElement(using: &random) }
        refusal.param = Bool.random(using: &random) ? noise.joined(separator: " ") : nil
        quirks =
          quirks.adapted(to: refusal.error, request: request, api: refusal.api, isTranslated: true)
          ?? quirks
        let api = quirks.api(for: refusal.api, request: request)
        #expect(
          try quirks.repaired(request, api: api, isTranslated: .random(using: &random)).object
            != nil)
      }
    }
  }
}
