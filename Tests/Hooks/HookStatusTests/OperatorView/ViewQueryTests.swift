import Testing

@testable import HookStatus

@Suite struct ViewQueryTests {
  @Test func readsKeyFilterAndLimit() throws {
    let query = try ViewQuery(parsing: "key=team-a%2Fa+b&filter=&limit=7")
    #expect(query.key == "team-a/a b" && query.filter == nil && query.limit == 7)
    #expect(try ViewQuery(parsing: nil) == ViewQuery())
    #expect(try ViewQuery(parsing: "") == ViewQuery())
  }

  @Test func keyMatchesExactlyAndFilterPartially() throws {
    let key = try ViewQuery(parsing: "key=team-a/writer")
    #expect(key.matches("team-a/writer") && !key.matches("team-a/writer-2"))
    let filter = try ViewQuery(parsing: "filter=WRIT")
    #expect(filter.matches("team-a/writer-2") && !filter.matches("team-a/reader"))
  }

  @Test func aLinkLeadsToItsKey() throws {
    let key = "team-a/ä&b=c+d #1%"
    let address = ViewQuery().address(ofKey: key)
    #expect(try ViewQuery(parsing: String(address.dropFirst())).key == key)
  }

  @Test func addressKeepsEveryParameter() throws {
    let query = try ViewQuery(parsing: "filter=a%26b&limit=7&window=24h")
    #expect(query.address == "?filter=a%26b&limit=7&window=24h")
    #expect(query.address(ofKey: "a/b") == "?key=a%2Fb&window=24h")
  }

  @Test(arguments: [
    ("limit=0", "1 to 1000"), ("limit=1001", "1 to 1000"), ("limit=many", "1 to 1000"),
    ("window=2h", "5m, 1h or 24h"),
    ("keys=a", "key, filter and limit"), ("key=%zz", "percent-encoded"), ("key=%ff", "UTF-8"),
  ])
  func invalidQueryListsWhatIsAllowed(query: String, allowed: String) throws {
    let fault = #expect(throws: ViewQuery.ParseError.self) { try ViewQuery(parsing: query) }
    #expect(fault?.message.contains(allowed) == true)
  }
}
