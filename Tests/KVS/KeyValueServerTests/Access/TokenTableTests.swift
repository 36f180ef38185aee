import ServiceKit
import Testing

@testable import KeyValueServer

@Suite struct TokenTableTests {
  private func table(_ text: String) throws -> TokenTable {
    try TokenTable(parsing: Array(text.utf8))
  }

  @Test func aTokenHasTheGrantsOfItsEntries() throws {
    let table = try table(
      """
      {"tokens": [
        {"token": "reader", "prefix": "a/", "rights": ["read", "list"]},
        {"token": "writer", "rights": ["write"]},
        {"token": "reader", "prefix": "b/", "rights": ["write"]}
      ]}
      """)
    #expect(
      table.grants(of: "reader") == [
        .init(prefix: "a/", permissions: [.read, .list]),
        .init(prefix: "b/", permissions: [.write]),
      ])
    #expect(table.grants(of: "writer") == [.init(prefix: "", permissions: [.write])])
    for unknown in ["", "reade", "readers", "READER"] {
      #expect(table.grants(of: unknown) == nil)
    }
  }

  @Test func aDigestCanReplaceTheToken() throws {
    // printf %s reader | sha256sum
    let digest = "3d0941964aa3ebdcb00ccef58b1bb399f9f898465e9886d5aec7f31090a0fb30"
    let table = try table(
      #"{"tokens": [{"sha256": "\#(digest)", "rights": ["read"]}]}"#)
    #expect(table.grants(of: "reader")?.count == 1)
    #expect(table.grants(of: digest) == nil)
  }

  @Test func aGrantIsForItsPrefixOnly() {
    let grant = TokenTable.Grant(prefix: "a/", permissions: [.read])
    #expect(grant.allows(.read, "a/b"))
    #expect(grant.allows(.read, "a/"))
    #expect(!grant.allows(.read, "a"))
    #expect(!grant.allows(.read, "ab"))
    #expect(!grant.allows(.write, "a/b"))
  }

  @Test(arguments: [
    "", "[]", "{}", #"{"tokens": {}}"#, #"{"tokens": [], "more": 1}"#,
    #"{"tokens": [{"rights": ["read"]}]}"#, #"{"tokens": [{"token": "a"}]}"#,
    #"{"tokens": [{"token": "a", "rights": []}]}"#,
    #"{"tokens": [{"token": "a", "rights": ["delete"]}]}"#,
    #"{"tokens": [{"token": "", "rights": ["read"]}]}"#,
    #"{"tokens": [{"token": "a b", "rights": ["read"]}]}"#,
    #"{"tokens": [{"token": "a", "sha256": "00", "rights": ["read"]}]}"#,
    #"{"tokens": [{"sha256": "00", "rights": ["read"]}]}"#,
    #"{"tokens": [{"token": "a", "right": ["read"]}]}"#,
    #"{"tokens": [{"token": "a", "rights": ["read"], "rights": ["write"]}]}"#,
  ])
  func anInvalidFileIsRejected(_ text: String) {
    #expect(throws: ConfigurationError.self) { try table(text) }
  }

  @Test func anErrorNamesTheEntryButNotTheToken() {
    #expect { try table(#"{"tokens": [{"token": "geheim", "rights": ["fly"]}]}"#) } throws: {
      "\($0)" == "entry 1: \"rights\" must be a list of any of read, write and list"
    }
  }
}
