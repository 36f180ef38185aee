import JSON
import LLMProtocols
import Testing

@testable import Gateway

@Suite struct ModelsPageTests {
  private static let all = ["a", "b", "c", "d", "e"].enumerated().map {
    ModelList.Model(id: $1, created: 1_700_000_000 + $0, owner: "o")
  }

  private func ids(_ query: String?, of models: [ModelList.Model] = all) throws -> String {
    let page = try ModelsPage(models, ModelsQuery(query))
    let root = try JSONDocument(parsing: page.encoded).root
    let ids = (root.member("data")?.elements ?? []).compactMap { $0.member("id")?.string }
    #expect(root.member("has_more")?.bool == page.hasMore)
    #expect(root.member("first_id")?.string == ids.first)
    #expect(root.member("last_id")?.string == ids.last)
    return ids.joined() + (page.hasMore ? "+" : "")
  }

  @Test func sortsNewestFirst() throws {
    #expect(try ids(nil) == "edcba")
    let unknown = ["x", "y"].map { ModelList.Model(id: $0, raw: []) }
    #expect(try ids(nil, of: unknown + Self.all + unknown) == "edcbaxy")
    #expect(try ids(nil, of: []) == "")
  }

  @Test func pagesInBothDirections() throws {
    #expect(try ids("limit=2") == "ed+")
    #expect(try ids("limit=2&after_id=d") == "cb+")
    #expect(try ids("limit=2&after_id=b") == "a")
    #expect(try ids("limit=2&after_id=a") == "")
    #expect(try ids("limit=2&before_id=b") == "dc+")
    #expect(try ids("limit=2&before_id=c&beta=true") == "ed")
    #expect(try ids("before_id=e") == "")
  }

  @Test(arguments: ["limit=0", "limit=1001", "limit=x", "limit", "after_id=%zz", "after_id=none"])
  func rejectsInvalidQueries(_ query: String) {
    #expect(throws: APIError.self) { try ids(query) }
  }

  @Test func encodesAnthropicsFormat() {
    let model = ModelList.Model(id: "gpt-4.1", created: 1_744_316_542, owner: "system")
    #expect(
      String(decoding: ModelsPage.encoded(model), as: UTF8.self)
        == #"{"type":"model","id":"gpt-4.1","display_name":"gpt-4.1","#
        + #""created_at":"2025-04-10T20:22:22.000Z","lifecycle":"active"}"#)
  }
}
