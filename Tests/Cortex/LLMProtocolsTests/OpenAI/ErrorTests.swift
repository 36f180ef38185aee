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
  ])
  func readsTheErrorsOfManyServers(
    body: String, message: String, type: String, code: String?
  ) throws {
    let error = try #require(ErrorObject(try json(body)))
    #expect(error.message == message)
    #expect(error.type == type)
    #expect(error.code == code)
  }

  @Test(arguments: ["{}", "[]", #"{"error":null}"#, #"{"error":[]}"#, #"{"detail":[{"loc":[]}]}"#])
  func findsNoErrorInOtherBodies(body: String) throws {
    #expect(ErrorObject(try json(body)) == nil)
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
