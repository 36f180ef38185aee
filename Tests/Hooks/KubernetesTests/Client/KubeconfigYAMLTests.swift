import JSON
import Testing

@testable import Kubernetes

@Suite("Kubernetes: YAML of kubeconfig files")
struct KubeconfigYAMLTests {
  @Test(
    "Parses the YAML that tools write",
    arguments: [
      ("---\na: 1 # one\n\n# two\nb: true\nc:\nd: ~", #"{"a":"1","b":true,"c":null,"d":null}"#),
      (
        "a:\n- x\n- y: 1\n  z: https://h:1\nb: {}",
        #"{"a":["x",{"y":"1","z":"https://h:1"}],"b":{}}"#
      ),
      ("a:\n  - - x\n    - y\n  -\n    b: []", #"{"a":[["x","y"],{"b":[]}]}"#),
      (
        "a: Install it\n  by hand\nb: 'it''s\n  here'",
        #"{"a":"Install it by hand","b":"it's here"}"#
      ),
      (#"a: "\u0041 #b: c""# + "\r\n'x: y': z", #"{"a":"A #b: c","x: y":"z"}"#),
      ("a: [\"b\",\n  \"c\"]", #"{"a":["b","c"]}"#),
      ("a: |\n  b\nc: {d: e}", #"{"a":"b\n","c":{"d":"e"}}"#),
      ("a: &b c\nd: !!str e", #"{"a":"c","d":"e"}"#), ("a: b\n\n  c", #"{"a":"b\nc"}"#),
      ("", "null"), ("---\n", "null"), ("# nothing\n", "null"),
    ])
  func parsesValidInput(_ yaml: String, _ json: String) throws {
    #expect(try KubeconfigYAML.parse(yaml) == JSONValue(parsing: json))
  }

  @Test(
    "Errors have a line and a reason",
    arguments: [
      ("a: &b c\nd: *b", 2, "aliases"), ("a: 1\n<<: {b: c}", 2, "merge keys"),
      ("a: b: c", 1, "mapping values"), ("a:\n\tb: c", 2, "cannot start any token"),
      ("a: 1\na: 2", 2, "twice"),
      ("a: 1\nb: \u{1}", 2, "control characters"),
      ("a: 1\n  b: 2", 2, "mapping values"), ("a:\n    b: 1\n  c: 2", 3, "expected key"),
      ("a: 'b", 1, "end of stream"), ("a: 'b' c", 1, "expected key"),
      ("hello", 1, "name: value"),
      ("a: 1\n---\nb: 2", 2, "more than one document"),
      (String(repeating: "- ", count: 100) + "a", 1, "nested"),
    ])
  func rejectsInvalidInput(_ yaml: String, _ line: Int, _ reason: String) {
    let error = #expect(throws: KubeconfigYAML.ParseError.self) {
      try KubeconfigYAML.parse(yaml)
    }
    #expect(error?.line == line)
    #expect(
      error?.reason.contains(reason) == true, "\(error?.reason ?? "")")
  }
}
