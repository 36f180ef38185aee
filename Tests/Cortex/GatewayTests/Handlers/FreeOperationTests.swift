import Testing

@testable import Gateway

@Suite struct FreeOperationTests {
  @Test(
    arguments: [
      ("files", nil, true), ("vector_stores", nil, true), ("responses/r/cancel", nil, true),
      ("moderations", "omni-moderation-latest", true), ("responses/input_tokens", "m", true),
      ("completions", "m", false), ("completions", nil, false), ("Completions", nil, false),
      ("responses/compact", "m", false), ("embeddings", nil, false), ("images/edits", nil, false),
      ("audio/transcriptions", nil, false), ("Responses", nil, false),
      ("responses/compact", nil, false),
    ] as [(String, String?, Bool)])
  func matchesPaths(_ path: String, _ model: String?, _ matches: Bool) {
    #expect(FreeOperation.matches(path: path, model: model) == matches)
  }
}
