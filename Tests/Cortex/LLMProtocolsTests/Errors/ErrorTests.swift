import JSON
import LLMProtocols
import Testing

@Suite struct ErrorTests {
  @Test func allFourMembersAreAlwaysWritten() throws {
    let error = ErrorObject("no \"x\"", type: "invalid_request_error", code: "c")
    #expect(
      text(error.encoded)
        == #"{"error":{"message":"no \"x\"","type":"invalid_request_error","param":null,"code":"c"}}"#
    )
    #expect(ErrorObject(try json(text(error.encoded))) == error)
  }

  @Test(arguments: [
    (#"{"error":{"message":"m","type":"t","param":"p","code":"c"}}"#, "m", "t", "c"),
    (#"{"error":{"message":"m","type":null,"code":404}}"#, "m", "api_error", "404"),
    (#"{"error":"model not found"}"#, "model not found", "api_error", nil),
    (
      #"{"object":"error","message":"m","type":"BadRequestError","code":400}"#, "m",
      "BadRequestError", "400"
    ),
    (#"{"detail":"Not Found"}"#, "Not Found", "api_error", nil),
    (#"[{"error":{"code":400,"message":"m"}}]"#, "m", "api_error", "400"),
    (#"{"type":"error","error":{"type":"t","message":"m"}}"#, "m", "t", nil),
    (#"{"detail":[{"loc":["body",0],"msg":"m","input":"x"}]}"#, "body.0: m", "api_error", nil),
    (#"{"object":"error","message":{"detail":[{"msg":"m"}]}}"#, "m", "api_error", nil),
    (#"{"message":"m","type":"t"}"#, "m", "t", nil),
    ("404 page not found\n", "404 page not found", "api_error", nil),
  ])
  func readsTheErrorsOfManyServers(
    body: String, message: String, type: String, code: String?
  ) throws {
    let error = APIError.upstream(status: 400, body: bytes(body)).error
    #expect(error.message == message)
    #expect(error.type == type)
    #expect(error.code == code)
  }

  @Test(arguments: ["{}", "[]", #"{"error":null}"#, #"{"error":[]}"#, #"{"detail":[{"loc":[]}]}"#])
  func findsNoErrorInOtherBodies(body: String) throws {
    #expect(ErrorObject(try json(body)) == nil)
  }

  @Test(arguments: [
    ("prompt is too long: 213462 tokens > 200000 maximum", true),
    ("Your input exceeds the context window of this model.", true),
    (
      "The input token count (1196265) exceeds the maximum number of tokens allowed (1048575)", true
    ),
    ("This model's maximum prompt length is 131072 but the request contains 537812 tokens", true),
    ("Please reduce the length of the messages or completion.", true),
    ("The decoder prompt (length 5000) is longer than the maximum model length of 4096.", true),
    ("Prompt contains 40000 tokens, too large for model with 32768 maximum context length", true),
    ("This request would exceed the rate limit of 40,000 input tokens per minute.", false),
    ("max_tokens is too large: 32000. This model supports at most 16384 completion tokens", false),
    ("context deadline exceeded", false),
  ])
  func recognizesAContextOverflow(message: String, isOverflow: Bool) {
    let body: JSONValue = ["error": ["message": .string(message)]]
    let error = APIError.upstream(status: 400, body: body.encoded)
    #expect((error.error.code == "context_length_exceeded") == isOverflow)
    #expect(MessagesError(error).message.hasPrefix("prompt is too long") == isOverflow)
  }

  @Test func aRefusalOfTokenIDsNamesTheClientSetting() {
    let error = APIError.upstream(status: 400, body: bytes(#"{"error":"invalid input type"}"#))
    #expect(error.error.message.hasSuffix("check_embedding_ctx_length=False."))
  }

  @Test(arguments: [("image input is not supported", 400), ("out of memory", 500)])
  func inputThatTheModelCannotReadIsAClientError(message: String, status: Int) {
    let body: JSONValue = ["error": ["message": .string(message)]]
    #expect(APIError.upstream(status: 500, body: body.encoded).status == status)
  }

  @Test func longMessagesAreTruncated() throws {
    let long = ErrorObject(String(repeating: "é", count: 10_000), type: "t")
    let read = try #require(ErrorObject(try json(text(long.encoded))))
    #expect(read.message.utf8.count < 8300)
    #expect(read.message.hasSuffix("…"))
  }

  @Test func anErrorPageIsNotPassedOn() {
    let error = APIError.upstream(status: 502, body: bytes("<html>nginx at 10.0.0.1</html>"))
    #expect(error.status == 502)
    #expect(error.error.message == "The provider responded with status 502 and no explanation.")
    let own = APIError.upstream(status: 404, body: bytes(#"{"error":{"message":"m","type":"t"}}"#))
    #expect(own == APIError(status: 404, ErrorObject("m", type: "t")))
  }
}
