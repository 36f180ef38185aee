import JSON
import Testing

@Suite struct JSONDocumentTests {
  @Test(arguments: [
    "null", "true", "false", "0", "-0", "12.5e-3", "1E+2", "\"\"", "[]", "{}", " [ 1 , 2 ] ",
    "{\"a\":{\"b\":[null,{}]},\"c\":\"d\"}", "\"\\u00e9\\n\\ud83d\\ude00\"", "\"é😀\"",
  ])
  func acceptsWhatTheGrammarAllows(text: String) throws {
    _ = try JSONDocument(parsing: Array(text.utf8))
  }

  @Test(arguments: [
    "", " ", "nul", "tru", "+1", "01", "1.", ".5", "1e", "-", "\"", "\"\\x\"", "\"\\u12\"",
    "\"\u{1}\"", "[", "[1", "[1,", "[1,]", "[,1]", "[1 2]", "{", "{\"a\"", "{\"a\":", "{\"a\":1",
    "{\"a\":1,", "{\"a\":1,}", "{a:1}", "{1:1}", "]", "}", "[}", "{]", "1 1", "nullx", "[]]",
  ])
  func rejectsInvalidJSON(text: String) {
    #expect(throws: JSONError.self) { try JSONDocument(parsing: Array(text.utf8)) }
  }

  @Test func refusesStringsThatAreNotUTF8() {
    let error = #expect(throws: JSONError.self) {
      try JSONDocument(parsing: [0x22, 0xC3, 0x28, 0x22])
    }
    #expect(error?.kind == .invalidUTF8)
  }

  @Test func rejectsEveryTruncation() throws {
    let text = Array(#"{"a":[1.5e3,"x\n\u00e9",true,null],"b":{"c":{}}}"#.utf8)
    _ = try JSONDocument(parsing: text)
    for length in 0..<text.count {
      #expect(throws: JSONError.self) { try JSONDocument(parsing: Array(text[..<length])) }
    }
  }

  @Test func pathsNameMembersAndPositions() throws {
    let text = #"{"a":[],"b\u0063":[{"x":[1]},{},{"y":null,"z":[0,true]}]}"#
    let root = try JSONDocument(parsing: Array(text.utf8)).root
    let last = try root.field("bc")?.elements.last?.field("z")?.elements.last
    #expect(last?.path == ["bc", "2", "z", "1"])
    #expect(try root.field("a")?.path == ["a"])
    #expect(root.path.isEmpty)
  }

  @Test func nestingIsBounded() throws {
    let deep = Array(String(repeating: "[", count: 100_000).utf8)
    let error = #expect(throws: JSONError.self) { try JSONDocument(parsing: deep) }
    #expect(error?.kind == .tooDeep(limit: 128))
    let most = String(repeating: "[", count: 128) + String(repeating: "]", count: 128)
    _ = try JSONDocument(parsing: Array(most.utf8))
  }

  @Test func lengthAndNumberOfValuesAreBounded() {
    let text = Array("[1,2,3,4]".utf8)
    #expect(throws: JSONError.self) {
      try JSONDocument(parsing: text, limits: .init(bytes: 8))
    }
    let error = #expect(throws: JSONError.self) {
      try JSONDocument(parsing: text, limits: .init(values: 4))
    }
    #expect(error?.kind == .tooManyValues(limit: 4))
  }

  @Test func readsFieldsByPath() throws {
    let root = try JSONDocument(
      parsing: Array(#"{"a":{"b":{"c":"deep"}},"n":-7,"t":true,"z":null}"#.utf8)
    ).root
    #expect(try root.field("a", "b", "c")?.string == "deep")
    #expect(try root.field("n")?.integer == -7)
    #expect(try root.field("t")?.bool == true)
    #expect(try root.field("z")?.isNull == true)
    #expect(try root.field("a", "x", "c") == nil)
    #expect(try root.field("n", "x") == nil)
  }

  @Test func aKeyMatchesHoweverItIsEscaped() throws {
    let root = try JSONDocument(parsing: Array(#"{"\u0061/b":1}"#.utf8)).root
    #expect(try root.field("a/b")?.integer == 1)
  }

  @Test func aDuplicateIsFoundWhenItIsRead() throws {
    let root = try JSONDocument(parsing: Array(#"{"a":1,"\u0061":2,"b":3}"#.utf8)).root
    #expect(try root.field("b")?.integer == 3)
    let error = #expect(throws: JSONError.self) { try root.field("a") }
    #expect(error?.kind == .duplicateKey("a"))
  }

  @Test func loneSurrogatesBecomeReplacements() throws {
    let root = try JSONDocument(parsing: Array(#"["\ud800","\ud83d\ude00","\udc00x"]"#.utf8)).root
    #expect(root.elements.map(\.string) == ["\u{FFFD}", "😀", "\u{FFFD}x"])
  }

  @Test func rawBytesAreExactlyWhatWasSent() throws {
    let root = try JSONDocument(parsing: Array(#"{"a": [1.0, "\u0041" ] }"#.utf8)).root
    let raw = try #require(try root.field("a")?.rawBytes)
    #expect(String(decoding: raw, as: UTF8.self) == #"[1.0, "\u0041" ]"#)
  }

  /// Strings are scanned eight bytes at a time, so test each special byte at each offset.
  @Test func checksEveryByteAtEveryStringOffset() {
    for byte in UInt8.min ... .max {
      for place in 0..<18 {
        var text = [UInt8](repeating: UInt8(ascii: "a"), count: 20)
        text[0] = UInt8(ascii: "\"")
        text[place + 1] = byte
        text[19] = UInt8(ascii: "\"")
        let expected: JSONError? =
          switch byte {
          case ..<0x20: JSONError(.controlCharacter, at: place + 1)
          case UInt8(ascii: "\""): JSONError(.trailingBytes, at: place + 2)
          case UInt8(ascii: "\\"):
            place < 17
              ? JSONError(.invalidEscape, at: place + 1) : JSONError(.unexpectedEnd, at: 20)
          case 0x80...: JSONError(.invalidUTF8, at: 1)
          default: nil
          }
        do throws(JSONError) {
          let document = try JSONDocument(parsing: text)
          #expect(expected == nil && document.root.rawBytes.elementsEqual(text))
        } catch {
          #expect(error == expected)
        }
      }
    }
  }
}
