import JSON

/// Decodes a client's request to `/v1/responses`
/// (https://platform.openai.com/docs/api-reference/responses/create).
enum ResponsesRequestDecoder {
  private static let storedState = ["previous_response_id", "conversation", "prompt"]
  private static let echoed = [
    "instructions", "max_output_tokens", "metadata", "parallel_tool_calls", "reasoning",
    "temperature", "text", "tool_choice", "tools", "top_p",
  ]
  private static let known = Set(echoed).subtracting(["metadata"]).union([
    "background", "include", "input", "model", "safety_identifier", "service_tier", "store",
    "stream", "top_k", "top_logprobs", "user",
  ])

  static func decode(_ body: RequestField, limits: RequestLimits) throws(APIError) -> ModelRequest {
    try rejectUntranslatableFields(of: body)
    var request = ModelRequest(api: .responses)
    request.ignoredFields = body.names(otherThan: known)
    if try body.field("store")?.bool() == true { request.ignoredFields.append("store") }
    request.model = try body.field("model")?.string()
    request.maximumOutputTokens = try body.field("max_output_tokens")?.integer(atLeast: 1)
    try request.decodeCommonFields(of: body)
    request.serviceTier = try body.field("service_tier")?.string()
    request.user = try body.field("safety_identifier", or: "user")?.string()
    if let reasoning = try body.field("reasoning")?.object() {
      request.effort = try effort(reasoning.field("effort"))
      request.ignoredFields += reasoning.names(otherThan: ["effort", "summary"])
        .map { "reasoning.\($0)" }
    }
    if let text = try body.field("text")?.object() {
      request.outputFormat = try outputFormat(text.field("format")?.object())
      request.ignoredFields += text.names(otherThan: ["format"]).map { "text.\($0)" }
    }

    var input = ResponsesInputDecoder(limits: limits)
    if let tools = try body.field("tools") { try input.tools.add(tools) }
    try input.decode(body)
    request.messages = input.messages
    try input.tools.apply(to: &request, choice: body.field("tool_choice"))
    request.allowsParallelToolCalls = try body.field("parallel_tool_calls")?.bool()
    if input.requestsCompaction { Compaction.prepare(&request) }

    for name in echoed { request.echoedFields[name] = try body.field(name)?.value() }
    return request
  }

  private static func rejectUntranslatableFields(of body: RequestField) throws(APIError) {
    for name in storedState {
      if let field = try body.field(name) { throw field.needsStoredState }
    }
    if let field = try body.field("background"), try field.bool() {
      throw field.unsupported("A background response")
    }
    if let field = try body.field("moderation") { throw field.unsupported("Moderation") }
    if let field = try body.field("top_logprobs"), try field.integer(atLeast: 0) > 0 {
      throw field.unsupported("Returning log probabilities")
    }
    for field in try body.field("include")?.elements(atMost: 64) ?? []
    where try field.string() == "message.output_text.logprobs" {
      throw field.unsupported("Returning log probabilities")
    }
  }

  private static func effort(_ field: RequestField?) throws(APIError) -> String? {
    guard let field else { return nil }
    let effort = try field.string()
    guard ModelRequest.efforts.contains(effort) else {
      throw field.typeMismatch("one of \(ModelRequest.efforts.joined(separator: ", "))")
    }
    return effort
  }

  private static func outputFormat(
    _ format: RequestField?
  ) throws(APIError) -> ModelRequest.OutputFormat? {
    guard let format else { return nil }
    let type = try format.required("type")
    switch try type.string() {
    case "text": return nil
    case "json_object": return .jsonObject
    case "json_schema":
      return try .jsonSchema(
        name: format.field("name")?.string() ?? "response",
        schema: format.required("schema").object().value(),
        isStrict: format.field("strict")?.bool())
    default: throw type.typeMismatch("text, json_object or json_schema")
    }
  }
}

extension RequestField {
  /// The error for a field that refers to something that OpenAI would have stored.
  var needsStoredState: APIError {
    .invalidRequest(
      "\(path): Nothing is stored for this model, because it is served through another API. "
        + "Send the whole conversation in `input`, as frameworks do with store=false.",
      param: path, code: "untranslatable")
  }
}
