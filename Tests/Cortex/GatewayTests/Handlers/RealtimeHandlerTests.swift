import LLMProtocols
import Testing

@testable import Gateway

@Suite struct RealtimeHandlerTests {
  private func model(_ query: String?) throws -> String? {
    try RealtimeHandler.model(in: .api("realtime", query: query))
  }

  @Test func readsTheModelFromTheQuery() throws {
    #expect(try model("model=gpt%2Drealtime&intent=x&flag") == "gpt-realtime")
    #expect(try model(nil) == nil)
  }

  @Test(arguments: [
    "model=a&model=b", "model=a&%6Dodel=b", "model", "model=", "mod%zz=a", "model=%ff",
  ])
  func rejectsAmbiguousQueries(_ query: String) {
    #expect(throws: APIError.self) { try model(query) }
  }
}
