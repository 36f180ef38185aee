import Testing

@testable import Accounting

struct UserPatternTests {
  @Test(arguments: [
    ("Ext-*", "Ext-bob@acme.example", true), ("*.Contract.example", "x@eu.Contract.example", true),
    ("Ext-*", "Ext-bob", true), ("Ext-*", "ext-bob", false), ("ext-*", "Ext-bob", false),
  ])
  func caseIsIgnoredOnlyInAnAddress(pattern: String, name: String, matches: Bool) {
    #expect(UserPattern(pattern)?.matches(UserName.normalized(name)) == matches)
  }
}
