import NIOHTTP1
import ObjectStore
import Testing

@testable import KeyValueServer

@Suite struct ListQueryTests {
  @Test func parametersAreFormDecoded() throws {
    let request = try ListQuery.request("prefix=a%2Fb+c&limit=7&after=%C3%BC%2B&delimiter=/")
    #expect(request == ListRequest(prefix: "a/b c", after: "ü+", limit: 7, delimiter: "/"))
    #expect(try ListQuery.request("prefix=") == ListRequest())
    #expect(try ListQuery.request("prefix") == ListRequest())
    #expect(try ListQuery.request("&limit=1000&") == ListRequest(limit: 1000))
  }

  @Test(arguments: [
    "limit=0", "limit=1001", "limit=-1", "limit=a", "limit=", "delimiter=", "prefix=%",
    "prefix=%FF",
    "prefix=a&prefix=b", "foo=1", "Prefix=a", "prefix=%00", "after=\u{FFFD}",
  ])
  func invalidQueriesAreRejected(_ query: String) {
    #expect { try ListQuery.request(query) } throws: { error in
      (error as? ErrorResponse)?.status == .badRequest
    }
  }

  /// A separator and a combining mark would form a single `Character`.
  @Test(arguments: ["\u{301}", "\u{FE0F}"])
  func combiningMarksDoNotHideSeparators(_ mark: String) throws {
    let request = try ListQuery.request("prefix=\(mark)a&after=\(mark)b&limit=7")
    #expect(request.prefix.utf8.elementsEqual("\(mark)a".utf8))
    #expect(request.after?.utf8.elementsEqual("\(mark)b".utf8) == true)
    #expect(request.limit == 7)
  }

  @Test func errorsDoNotEchoUnknownNames() {
    for query in ["a%0d%0ab=1", "a%0d%0ab=%", "a%0a=1&a%0a=2"] {
      #expect { try ListQuery.request(query) } throws: { error in
        (error as? ErrorResponse)?.message.contains("\n") == false
      }
    }
  }

  @Test func anUnknownParameterListsTheValidOnes() {
    #expect { try ListQuery.request("marker=a") } throws: { error in
      (error as? ErrorResponse)?.message
        == "unknown parameter; allowed are prefix, limit, after and delimiter"
    }
  }
}
