import JSON
import TestSupport
import Testing

@Suite struct JSONObjectEditsTests {
  private func edited(
    _ text: String, _ edit: (inout JSONObjectEdits) -> Void
  ) throws -> String {
    var edits = JSONObjectEdits(try JSONDocument(parsing: Array(text.utf8)).root)
    edit(&edits)
    return String(decoding: try edits.applied(), as: UTF8.self)
  }

  @Test func uneditedBytesArePreserved() throws {
    let text = #"{ "b" : 1.0 ,"a":[ 1, 2 ] , "\u0063": "\u00e9" }"#
    #expect(try edited(text) { _ in } == text)
    let replaced = try edited(text) { $0.set("a", to: "x\"y") }
    #expect(replaced == #"{ "b" : 1.0 ,"a":"x\"y" , "\u0063": "\u00e9" }"#)
  }

  @Test(arguments: [
    (["a"], #"{ "b":2, "c":3 }"#),
    (["b"], #"{ "a":1, "c":3 }"#),
    (["c"], #"{ "a":1, "b":2 }"#),
    (["a", "b"], #"{ "c":3 }"#),
    (["b", "c"], #"{ "a":1 }"#),
    (["a", "b", "c"], "{ }"),
    (["d"], #"{ "a":1, "b":2, "c":3 }"#),
  ])
  func removesMembersWithTheirCommas(names: [String], expected: String) throws {
    let result = try edited(#"{ "a":1, "b":2, "c":3 }"#) { edits in
      for name in names { edits.remove(name) }
    }
    #expect(result == expected)
  }

  @Test func addsAtTheEnd() throws {
    #expect(try edited("{}") { $0.set("a", to: [UInt8(ascii: "1")]) } == #"{"a":1}"#)
    #expect(try edited(#"{"b":2}"#) { $0.set("a", to: "x") } == #"{"b":2,"a":"x"}"#)
    let removedAndAdded = try edited(#"{"b":2}"#) { edits in
      edits.remove("b")
      edits.set("a", to: "x")
    }
    #expect(removedAndAdded == #"{"a":"x"}"#)
  }

  @Test func aKeyIsFoundHoweverItIsEscaped() throws {
    #expect(try edited(#"{"\u0061":1}"#) { $0.set("a", to: "x") } == #"{"\u0061":"x"}"#)
  }

  @Test func editingADuplicateMemberFails() {
    let error = #expect(throws: JSONError.self) {
      try edited(#"{"a":1,"b":2,"a":3}"#) { $0.remove("a") }
    }
    #expect(error?.kind == .duplicateKey("a"))
  }

  @Test func editsOfAnInnerObjectLeaveTheRestAlone() throws {
    let root = try JSONDocument(parsing: Array(#"{"x":{"y": 1},"z":2}"#.utf8)).root
    var inner = JSONObjectEdits(try #require(try root.field("x")))
    inner.set("w", to: "v")
    var outer = JSONObjectEdits(root)
    outer.set("x", to: try inner.applied())
    let text = String(decoding: try outer.applied(), as: UTF8.self)
    #expect(text == #"{"x":{"y": 1,"w":"v"},"z":2}"#)
  }

  @Test func anEditedTextReadsAsTheEditedValue() throws {
    var random = SeededRandom(seed: 11)
    for _ in 0..<500 {
      let value = JSONValue.random(depth: 3, using: &random)
      guard var expected = value.object else { continue }
      let document = try JSONDocument(parsing: value.encoded)
      var edits = JSONObjectEdits(document.root)
      for (key, _) in expected.members where Bool.random(using: &random) {
        if Bool.random(using: &random) {
          edits.remove(key)
          expected[key] = nil
        } else {
          edits.set(key, to: "new")
          expected[key] = "new"
        }
      }
      edits.set("added", to: "last")
      expected["added"] = "last"
      #expect(try JSONValue(parsing: edits.applied()) == .object(expected))
    }
  }
}
