import ServiceKit
import Streaming

/// The description of the gateway's API for `GET /openapi.json`
/// (https://spec.openapis.org/oas/v3.1.1).
///
/// A request schema constrains only what the gateway itself validates. A field that only
/// translation reads is wrapped in `translated(_:)`.
enum OpenAPIDocument {
  static let text = #"""
    {
    "openapi": "3.1.1",
    "info": {
      "title": "cortex-api",
      "version": "\#(CommandLineProgram.version)",
      "description": "A gateway that serves OpenAI's and Anthropic's APIs from any provider. \#
    If the provider speaks the client's API, bodies are forwarded with all their fields. \#
    Otherwise they are translated, and a field that cannot be translated gets status 400. \#
    Response schemas list what a translated response contains; a forwarded one is the provider's. \#
    The WebSocket /v1/realtime and the paths of files, batches and other stored objects are \#
    forwarded too, if the operator allows them.",
      "license": {"name": "Apache-2.0", "identifier": "Apache-2.0"}
    },
    "servers": [{"url": "/"}],
    "security": [{"bearer": []}, {"anthropicKey": []}, {"azureKey": []}, {"meshUser": []}, {}],
    "paths": {\#(generationPaths), \#(forwardedPaths), \#(gatewayPaths)},
    "components": {
      "securitySchemes": {
        "bearer": {"type": "http", "scheme": "bearer",
          "description": "A key from --api-keys-file. Without that option, none is needed."},
        "anthropicKey": {"type": "apiKey", "in": "header", "name": "x-api-key"},
        "azureKey": {"type": "apiKey", "in": "header", "name": "api-key"},
        "meshUser": {"type": "apiKey", "in": "header", "name": "X-Auth-Request-User",
          "description": "The user's name, set by a service mesh. Needs --trust-user-header."}
      },
      "parameters": {\#(parameters)},
      "headers": {\#(headers)},
      "responses": {
        "OpenAIError": \#(errorResponse(ref("OpenAIError"))),
        "AnthropicError": \#(errorResponse(ref("AnthropicError"))),
        "Error": \#(errorResponse(anyOf(ref("OpenAIError"), ref("AnthropicError"))))
      },
      "schemas": {\#(chatSchemas), \#(responsesSchemas), \#(messagesSchemas), \#(commonSchemas)}
    }
    }
    """#

  // MARK: Paths

  private static let generationPaths = #"""
    "/v1/chat/completions": {"post": {
      "operationId": "createChatCompletion",
      "summary": "OpenAI's Chat Completions API",
      "parameters": [\#(ref("CortexMode", in: "parameters"))],
      "requestBody": \#(jsonBody(ref("ChatRequest"))),
      "responses": {\#(generated("ChatCompletion")), \#(errors("OpenAIError"))}
    }},
    "/v1/responses": {"post": {
      "operationId": "createResponse",
      "summary": "OpenAI's Responses API",
      "description": "A translated request is stateless: input must be the whole conversation.",
      "parameters": [\#(ref("CortexMode", in: "parameters"))],
      "requestBody": \#(jsonBody(ref("ResponsesRequest"))),
      "responses": {\#(generated("Response")), \#(errors("OpenAIError"))}
    }},
    "/v1/messages": {"post": {
      "operationId": "createMessage",
      "summary": "Anthropic's Messages API",
      "description": "Translation requires max_tokens, as Anthropic does.",
      "parameters": [\#(ref("CortexMode", in: "parameters")), \#(ref("AnthropicVersion", in: "parameters"))],
      "requestBody": \#(jsonBody(ref("MessagesRequest"))),
      "responses": {\#(generated("Message")), \#(errors("AnthropicError"))}
    }},
    "/v1/messages/count_tokens": {"post": {
      "operationId": "countTokens",
      "summary": "Count the input tokens of a Messages request",
      "requestBody": \#(jsonBody(ref("TokenCountRequest"))),
      "responses": {
        \#(success("The provider's count, or else an estimate.", ref("TokenCount"))),
        \#(errors("AnthropicError"))
      }
    }}
    """#

  private static let forwardedPaths = [
    forwarded("embeddings", id: "createEmbeddings", summary: "Compute embeddings"),
    forwarded("moderations", id: "createModeration", summary: "Classify content"),
    forwarded("images/generations", id: "createImage", summary: "Generate images"),
    forwarded("images/edits", id: "editImage", summary: "Edit images", isForm: true),
    forwarded("audio/speech", id: "createSpeech", summary: "Generate speech"),
    forwarded("audio/transcriptions", id: "transcribe", summary: "Transcribe audio", isForm: true),
    forwarded("audio/translations", id: "translate", summary: "Translate audio", isForm: true),
  ].joined(separator: ",\n")

  private static let gatewayPaths = #"""
    "/v1/models": {"get": {
      "operationId": "listModels",
      "summary": "List the models that the caller may use",
      "description": "With anthropic-version, the list has Anthropic's format and is paginated.",
      "parameters": [
        \#(ref("AnthropicVersion", in: "parameters")),
        {"name": "limit", "in": "query",
          "schema": {"type": "integer", "minimum": 1, "maximum": 1000, "default": 20}},
        {"name": "after_id", "in": "query", "schema": {"type": "string"}},
        {"name": "before_id", "in": "query", "schema": {"type": "string"}}
      ],
      "responses": {\#(success("The models.", ref("ModelList"))), \#(errors("Error"))}
    }},
    "/v1/models/{model}": {
      "parameters": [
        \#(ref("AnthropicVersion", in: "parameters")),
        {"name": "model", "in": "path", "required": true, "schema": {"type": "string"},
          "example": "gpt-4.1"}
      ],
      "get": {
        "operationId": "getModel",
        "summary": "Describe a model",
        "responses": {\#(success("The model.", ref("Model"))), \#(errors("Error"))}
      }
    },
    "/v1/spend": {"get": {
      "operationId": "getSpend",
      "summary": "The caller's spend by model, key and end user, and budgets",
      "parameters": [{"name": "period", "in": "query",
        "description": "The current month or day, or a given one since 1970, in UTC.",
        "schema": {"type": "string", "default": "month",
          "pattern": "^(month|day|[0-9]{4}-(0[1-9]|1[0-2])(-(0[1-9]|[12][0-9]|3[01]))?)$"}}],
      "responses": {\#(success("The spend.", ref("Spend"))), \#(errors("Error"))}
    }},
    "/healthz": {"get": {
      "operationId": "checkLiveness", "summary": "Liveness probe", "security": [],
      "responses": {"200": {"description": "The process is running.", \#(plainText)}}
    }},
    "/readyz": {"get": {
      "operationId": "checkReadiness", "summary": "Readiness probe", "security": [],
      "responses": {
        "200": {"description": "The gateway accepts requests.", \#(plainText)},
        "503": {"description": "The gateway is stopping.", \#(plainText)}
      }
    }},
    "/openapi.json": {"get": {
      "operationId": "getOpenAPIDocument", "summary": "This document", "security": [],
      "responses": {\#(success("An OpenAPI document.", #"{"type": "object"}"#))}
    }}
    """#

  // MARK: Headers

  private static let parameters = #"""
    "CortexMode": {"name": "Cortex-Mode", "in": "header",
      "description": "With true, an agent responds, as it does for the model agent/MODEL.",
      "schema": {"type": "string", "default": "false"}},
    "AnthropicVersion": {"name": "anthropic-version", "in": "header",
      "description": "Selects Anthropic's format on paths that both vendors' APIs have.",
      "schema": {"type": "string"}, "example": "2023-06-01"}
    """#

  private static let headers = #"""
    "RequestID": {"required": true, "schema": {"type": "string"},
      "description": "The client's x-request-id (1 to 128 visible characters), or a new one."},
    "IgnoredFields": {"schema": {"type": "string"},
      "description": "Up to 32 fields that the provider did not get, separated by commas."},
    "TokenLimit": {"schema": {"type": "integer", "minimum": 0},
      "description": "The caller's token budget per interval."},
    "RemainingTokens": {"schema": {"type": "integer", "minimum": 0},
      "description": "The tokens left in the budget."},
    "BudgetReset": {"schema": {"type": "string", "pattern": "^([0-9]+(h|m|s|ms))+$"},
      "description": "The time until the token budget is full again, such as 6m30s."},
    "RetryAfter": {"schema": {"type": "string"},
      "description": "With status 429 or 503: the seconds to wait, or a provider's HTTP date."}
    """#

  // MARK: Schemas

  private static let chatSchemas = #"""
    "ChatRequest": {
      "type": "object", "required": ["messages"],
      "properties": {
        \#(openAIProperties),
        "messages": {"type": "array", "maxItems": 32768,
          "items": \#(translated(ref("ChatMessage")))},
        "stream_options": {"type": ["object", "null"],
          "properties": {"include_usage": {"type": ["boolean", "null"]}}},
        "n": {"type": ["integer", "null"], "minimum": 1, "maximum": 128},
        "max_tokens": \#(ref("TokenLimit")),
        "max_completion_tokens": \#(ref("TokenLimit")),
        "reasoning_effort": \#(ref("Effort")),
        "tools": {"type": ["array", "null"], "maxItems": 1024,
          "items": \#(translated(ref("ChatTool")))}
      },
      "examples": [{"model": "gpt-4.1", "messages": [{"role": "user", "content": "Say hello."}]}]
    },
    "ChatMessage": {"anyOf": [
      {"type": "object", "required": ["role", "content"], "properties": {
        "role": {"enum": ["system", "developer", "user", "assistant"]},
        "content": {"type": ["string", "array"], "items": \#(ref("Text"))}}},
      {"type": "object", "required": ["role", "content"], "properties": {
        "role": {"const": "user"},
        "content": {"type": "array", "items": \#(anyOf(ref("Text"), ref("ChatImage")))}}},
      {"type": "object", "required": ["role", "tool_calls"], "properties": {
        "role": {"const": "assistant"},
        "tool_calls": {"type": "array", "items": \#(ref("ChatToolCall"))}}},
      {"type": "object", "required": ["role", "tool_call_id", "content"], "properties": {
        "role": {"const": "tool"}, "tool_call_id": \#(string), "content": \#(string)}}
    ]},
    "ChatImage": \#(object(type: "image_url", ["image_url": object(["url": string])])),
    "ChatTool": \#(object(type: "function", ["function": ref("Function")])),
    "ChatToolCall": \#(object(type: "function", ["id": string, "function": ref("FunctionCall")])),
    "FunctionCall": \#(object(["name": string, "arguments": string])),
    "Function": {"type": "object", "required": ["name"], "properties": {
      "name": {"type": "string", "minLength": 1}, "description": \#(optionalString),
      "parameters": {"type": ["object", "null"]}}},
    "ChatCompletion": {"type": "object", "required": ["id", "choices"], "properties": {
      "id": \#(string), "object": {"const": "chat.completion"}, "model": \#(string),
      "choices": {"type": "array", "items": {"type": "object", "properties": {
        "message": {"type": "object", "properties": {
          "content": {"type": ["string", "null"]},
          "reasoning_content": {"type": ["string", "null"]},
          "tool_calls": {"type": ["array", "null"], "items": {"type": "object"}}}},
        "finish_reason": {"type": ["string", "null"]}}}},
      "usage": \#(object(["prompt_tokens": count, "completion_tokens": count]))}}
    """#

  private static let responsesSchemas = #"""
    "ResponsesRequest": {
      "type": "object",
      "properties": {
        \#(openAIProperties),
        "input": \#(translated(ref("ResponsesInput"))),
        "instructions": \#(translated(optionalString)),
        "max_output_tokens": \#(ref("TokenLimit")),
        "reasoning": {"type": ["object", "null"],
          "properties": {"effort": \#(ref("Effort"))}},
        "background": {"type": ["boolean", "null"],
          "description": "true gets status 403 without --allow-uncounted."},
        "tools": {"type": ["array", "null"], "maxItems": 1024,
          "items": \#(translated(ref("ResponsesTool")))}
      },
      "examples": [{"model": "gpt-4.1", "input": "Say hello."}]
    },
    "ResponsesInput": {"type": ["string", "array"], "items": {"anyOf": [
      {"type": "object", "required": ["role", "content"], "properties": {
        "role": {"enum": ["system", "developer", "user", "assistant"]},
        "content": {"type": ["string", "array"],
          "items": \#(object(type: "input_text", ["text": string]))}}},
      \#(object(type: "function_call", ["call_id": string, "name": string, "arguments": string])),
      \#(object(type: "function_call_output", ["call_id": string, "output": string]))
    ]}},
    "ResponsesTool": {"allOf": [\#(object(type: "function", [:])), \#(ref("Function"))]},
    "Response": {"type": "object", "required": ["id", "output"], "properties": {
      "id": \#(string), "object": {"const": "response"}, "model": \#(string), "status": \#(string),
      "output": {"type": "array", "items": \#(object(["type": string]))},
      "usage": \#(anyOf(ref("Usage"), #"{"type": "null"}"#))}}
    """#

  private static let messagesSchemas = #"""
    "MessagesRequest": {
      "type": "object", "required": ["model", "messages"],
      "properties": {
        "model": {"type": "string"},
        "max_tokens": \#(translated(#"{"type": "integer", "minimum": 1, "maximum": \#(Int.max)}"#)),
        "stream": {"type": ["boolean", "null"]},
        "messages": {"type": "array", "maxItems": 32768,
          "items": \#(translated(ref("MessagesTurn")))},
        "system": \#(translated(ref("SystemPrompt"))),
        "tools": {"type": ["array", "null"], "maxItems": 1024,
          "items": \#(translated(ref("MessagesTool")))},
        "stop_sequences": \#(translated(#"{"type": ["array", "null"], "items": \#(string)}"#)),
        \#(samplingProperties)
      },
      "examples": [{"model": "gpt-4.1", "max_tokens": 100,
        "messages": [{"role": "user", "content": "Say hello."}]}]
    },
    "SystemPrompt": {"type": ["string", "array", "null"], "items": \#(ref("Text"))},
    "MessagesTurn": {"anyOf": [
      {"type": "object", "required": ["role", "content"], "properties": {
        "role": {"const": "user"},
        "content": {"type": ["string", "array"], "items": {"anyOf": [
          \#(ref("Text")),
          \#(object(type: "image", ["source": ref("MessagesImageSource")])),
          \#(object(type: "tool_result", ["tool_use_id": string, "content": string]))]}}}},
      {"type": "object", "required": ["role", "content"], "properties": {
        "role": {"const": "assistant"},
        "content": {"type": ["string", "array"], "items": {"anyOf": [
          \#(ref("Text")),
          \#(object(type: "thinking", ["thinking": string, "signature": string])),
          \#(object(type: "tool_use", ["id": string, "name": string, "input": object([:])]))]}}}}
    ]},
    "MessagesImageSource": {"anyOf": [
      \#(object(type: "url", ["url": string])),
      \#(object(type: "base64", ["media_type": ref("ImageType"), "data": string]))
    ]},
    "ImageType": {"enum": ["image/jpeg", "image/png", "image/gif", "image/webp"]},
    "MessagesTool": \#(object(["name": string, "input_schema": object([:])])),
    "Message": {"type": "object", "required": ["id", "content"], "properties": {
      "id": \#(string), "type": {"const": "message"}, "model": \#(string),
      "content": {"type": "array", "items": \#(object(["type": string]))},
      "stop_reason": {"type": ["string", "null"]},
      "usage": \#(ref("Usage"))}},
    "TokenCountRequest": {"type": "object", "required": ["model", "messages"], "properties": {
      "model": \#(string), "messages": {"type": "array", "maxItems": 32768}}},
    "TokenCount": \#(object(["input_tokens": count]))
    """#

  private static let commonSchemas = #"""
    "Forwarded": {"description": "Any other value is forwarded to a provider that speaks the \#
    client's API. For other providers, it is translated, ignored or rejected."},
    "Text": \#(object(type: "text", ["text": string])),
    "TokenLimit": {"type": ["integer", "null"], "minimum": 0, "maximum": \#(Int.max)},
    "Effort": {"type": ["string", "null"], "anyOf": [
      {"enum": ["none", "minimal", "low", "medium", "high", "xhigh", "max", null]},
      \#(ref("Forwarded"))]},
    "Usage": \#(object(["input_tokens": count, "output_tokens": count])),
    "Model": \#(object(["id": string])),
    "ModelList": {"type": "object", "required": ["data"], "properties": {
      "data": {"type": "array", "items": \#(ref("Model"))}, "has_more": {"type": "boolean"}}},
    "Spend": {"type": "object",
      "required": ["object", "period", "currency", "user", "cost", "models", "budget"],
      "properties": {
        "object": {"const": "spend"}, "period": \#(string), "currency": {"type": ["string", "null"]},
        "user": \#(string), "cost": \#(amount),
        "models": {"type": "array", "items": {"type": "object", "properties": {
          "model": \#(string), "cost": \#(amount), "requests": \#(count),
          "input_tokens": \#(count), "output_tokens": \#(count)}}},
        "budget": {"type": ["object", "null"], "properties": {
          "limit": \#(amount), "spent": \#(amount), "remaining": \#(amount),
          "period": {"enum": ["day", "month"]},
          "resets_at": {"type": "integer", "description": "Unix time in seconds."}}}}},
    "ForwardedRequest": {"type": "object", "properties": {
      "model": {"type": ["string", "null"]}, "stream": {"type": ["boolean", "null"]}}},
    "ForwardedForm": {"description": "The provider's form, of which the gateway reads the model.",
      "properties": {"model": {"examples": ["whisper-1"]}}},
    "OpenAIError": {"type": "object", "required": ["error"], "properties": {
      "error": {"type": "object", "required": ["message", "type", "param", "code"], "properties": {
        "message": \#(string), "type": \#(string),
        "param": {"type": ["string", "null"], "description": "The path of the invalid field."},
        "code": {"type": ["string", "null"], "examples": ["invalid_json", "untranslatable"]}}}}},
    "AnthropicError": \#(object(type: "error", ["error": ref("AnthropicErrorDetail")])),
    "AnthropicErrorDetail": \#(object(["type": string, "message": string]))
    """#

  private static let openAIProperties = #"""
    "model": {"type": ["string", "null"], "description": "The default is the option --model."},
    "stream": {"type": ["boolean", "null"]},
    "service_tier": {"type": ["string", "null"],
      "description": "The gateway does not retry requests for flex."},
    \#(samplingProperties)
    """#

  private static let samplingProperties = #"""
    "temperature": \#(translated(#"{"type": ["number", "null"]}"#)),
    "top_p": \#(translated(#"{"type": ["number", "null"]}"#))
    """#

  // MARK: Building blocks

  private static let string = #"{"type": "string"}"#
  private static let optionalString = #"{"type": ["string", "null"]}"#
  private static let count = #"{"type": "integer", "minimum": 0}"#
  private static let amount = #"{"type": "number", "minimum": 0}"#
  private static let plainText = #""content": {"text/plain": {"schema": \#(string)}}"#
  private static let requestIDHeader = #""x-request-id": \#(ref("RequestID", in: "headers"))"#

  private static let meteredHeaders = #"""
    \#(requestIDHeader),
    "X-RateLimit-Limit-Tokens": \#(ref("TokenLimit", in: "headers")),
    "X-RateLimit-Remaining-Tokens": \#(ref("RemainingTokens", in: "headers")),
    "X-RateLimit-Reset": \#(ref("BudgetReset", in: "headers"))
    """#

  private static let errorDescriptions: KeyValuePairs = [
    "400": "The request is invalid or cannot be translated.",
    "401": "The API key is missing, unknown or expired.",
    "402": "The caller's money budget is spent.",
    "403": "The caller may not use this model, operation or stream, or the model has no price.",
    "404": "No provider serves this model or path.",
    "405": "The path does not support the method; see the Allow header.",
    "408": "The request body arrived too slowly.",
    "413": "The request body is larger than 32 MiB.",
    "429": "The caller's budget is exhausted for now, or the providers limit the rate.",
    "502": "The provider is unreachable, rejects the gateway's key or sent an invalid response.",
    "503": "The gateway or the provider is overloaded or stopping.",
    "504": "The provider did not respond in time.",
    "default": "A provider's error, with its status.",
  ]

  private static func ref(_ name: String, in section: String = "schemas") -> String {
    ##"{"$ref": "#/components/\##(section)/\##(name)"}"##
  }

  private static func anyOf(_ schemas: String...) -> String {
    #"{"anyOf": [\#(schemas.joined(separator: ", "))]}"#
  }

  /// A value that translation understands, or anything else that a provider may accept.
  private static func translated(_ schema: String) -> String { anyOf(schema, ref("Forwarded")) }

  /// An object that requires all of `properties` and allows others.
  ///
  /// - Parameter type: The value of its property `type`, if it has a fixed one.
  private static func object(
    type: String? = nil, _ properties: KeyValuePairs<String, String>
  ) -> String {
    var all = properties.map { (name: #""\#($0.key)""#, schema: $0.value) }
    if let type { all.insert((#""type""#, #"{"const": "\#(type)"}"#), at: 0) }
    let names = all.map(\.name).joined(separator: ", ")
    let schemas = all.map { "\($0.name): \($0.schema)" }.joined(separator: ", ")
    return #"{"type": "object", "required": [\#(names)], "properties": {\#(schemas)}}"#
  }

  private static func jsonBody(_ schema: String) -> String {
    #"{"required": true, "content": {"application/json": {"schema": \#(schema)}}}"#
  }

  private static func success(_ description: String, _ schema: String) -> String {
    #"""
    "200": {"description": "\#(description)", "headers": {\#(requestIDHeader)},
      "content": {"application/json": {"schema": \#(schema)}}}
    """#
  }

  /// The successful response of a generation API.
  private static func generated(_ schema: String) -> String {
    #"""
    "200": {
      "description": "The model's response, or with stream: true, its events. \#
    An error after the start of a stream is sent as the last event.",
      "headers": {\#(meteredHeaders),
        "Cortex-Ignored-Fields": \#(ref("IgnoredFields", in: "headers"))},
      "content": {"application/json": {"schema": \#(ref(schema))}, "text/event-stream": {}}}
    """#
  }

  private static func errors(_ response: String) -> String {
    errorDescriptions.map { status, description in
      ##""\##(status)": {"$ref": "#/components/responses/\##(response)", "##
        + #""description": "\#(description)"}"#
    }.joined(separator: ",\n")
  }

  private static func errorResponse(_ schema: String) -> String {
    #"""
    {"description": "An error.",
      "headers": {\#(meteredHeaders), "Retry-After": \#(ref("RetryAfter", in: "headers"))},
      "content": {"application/json": {"schema": \#(schema)}}}
    """#
  }

  /// A path whose request and response pass through.
  private static func forwarded(
    _ path: String, id: String, summary: String, isForm: Bool = false
  ) -> String {
    let (type, schema) =
      isForm ? ("multipart/form-data", "ForwardedForm") : ("application/json", "ForwardedRequest")
    return #"""
      "/v1/\#(path)": {"post": {
        "operationId": "\#(id)", "summary": "\#(summary)",
        "requestBody": {"content": {"\#(type)": {"schema": \#(ref(schema))}}},
        "responses": {
          "200": {"description": "The provider's response.", "headers": {\#(meteredHeaders)},
            "content": {"*/*": {}}},
          \#(errors("OpenAIError"))
        }
      }}
      """#
  }
}
