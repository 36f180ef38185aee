import JSON
import Testing
import Yams

/// Reads back what was written, with libyaml.
@Suite struct YAMLTests {
  /// Strings that YAML reads as another type unless they are quoted.
  @Test(arguments: [
    "", " ", "plain", "two words", "a: b", "a #b", "- a", "-", "?", "null", "Null", "~", "true",
    "NO",
    "y", "n", "on", "12", "1e3", "0x1F", "012", "1:20", ".inf", ".nan", "2026-11-21", "<<", "=",
    "*a",
    "&a", "!a", "%a", "@a", "`a", "|", ">", "[a]", "{a}", "a,b", "'", "\"", "\\", "\\n", "\n",
    "a\n",
    "\r\n", "\t", "\0", "\u{7F}", "\u{85}", "\u{2028}", "x\u{FEFF}", "\u{FFFE}", "\u{1B}[1m", "日本",
    "👩‍👩‍👧", "---", "...", "team-a/web", "a.b_c-1/2",
  ])
  func ambiguousStringsAreQuoted(text: String) throws {
    let value: JSONValue = [["key": .string(text), "more": [.string(text), [.string(text)]]]]
    let list = try #require(try Yams.load(yaml: value.yaml) as? [[String: Any]])
    #expect(list[0]["key"] as? String == text)
    let more = try #require(list[0]["more"] as? [Any])
    #expect(more[0] as? String == text)
    #expect(more[1] as? [String] == [text])
    let keyed = JSONValue.object(JSONObject([text: 1]))
    #expect(try Yams.load(yaml: keyed.yaml) as? [String: Int] == [text: 1])
  }

  @Test func usesBlockStyle() {
    let value: JSONValue = [
      ["one": 1, "two": ["yes": true, "none": .null], "list": [1, "x", []], "empty": [:]], "g",
      [[1, 2], 3],
    ]
    #expect(
      value.yaml == """
        - one: 1
          two:
            "yes": true
            none: null
          list:
            - 1
            - "x"
            - []
          empty: {}
        - "g"
        - - - 1
            - 2
          - 3

        """)
    #expect(JSONValue.array([]).yaml == "[]\n")
  }
}

extension JSONObject {
  fileprivate init(_ members: [String: JSONValue]) {
    self.init()
    for (key, value) in members { self[key] = value }
  }
}
