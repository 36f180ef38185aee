import ObjectStore
import Testing

@testable import KeyValueServer

@Suite struct EntityTagListTests {
  private func tags(_ texts: String...) throws -> ETagCondition {
    .oneOf(try texts.map { try #require(ETag($0)) })
  }

  @Test func allFormsOfTagsAreParsed() throws {
    let list = EntityTagList.condition(#""a", W/"b" ,"c,d",,"" "#, allowsWeak: true)
    #expect(try list == tags("a", "b", "c,d", ""))
    #expect(EntityTagList.condition(" * ", allowsWeak: true) == .any)
    #expect(try EntityTagList.condition(#","a","#, allowsWeak: true) == tags("a"))
  }

  @Test func weakTagsNeverMatchAStrongComparison() throws {
    #expect(try EntityTagList.condition(#"W/"a", "b""#, allowsWeak: false) == tags("b"))
    #expect(EntityTagList.condition(#"W/"a""#, allowsWeak: false) == .oneOf([]))
  }

  @Test(arguments: [
    "", " ", ",", "a", "*, *", #""a"#, #"a""#, #""a" "b""#, #"w/"a""#, #"W/a"#, #""a b""#,
    #""a", *"#, "\"a\u{7f}\"",
  ])
  func invalidListsAreRejected(_ text: String) {
    #expect(EntityTagList.condition(text, allowsWeak: true) == nil)
  }
}
