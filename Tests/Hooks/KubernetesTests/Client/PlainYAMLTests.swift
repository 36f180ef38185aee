import JSON
import Testing

@testable import Kubernetes

@Suite("Kubernetes: YAML of kubeconfig files")
struct PlainYAMLTests {
  @Test(
    "It reads what programs write",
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
      ("", "null"),
    ])
  func texts(_ yaml: String, _ json: String) throws {
    #expect(try PlainYAML.parse(yaml) == JSONValue(parsing: json))
  }

  @Test(
    "What it does not read has a line and a reason",
    arguments: [
      ("a: 1\nb: |\n  c", 2, "begins with |"), ("a: &b c", 1, "begins with &"),
      ("a: b: c", 1, "needs quotes"), ("a:\n\tb: c", 2, "tab"), ("a: 1\na: 2", 2, "twice"),
      ("a: 1\n  b: 2", 2, "indentation"), ("a:\n    b: 1\n  c: 2", 3, "indentation"),
      ("a: 'b", 1, "not closed"), ("a: 'b' c", 1, "behind a closing quote"),
      ("a: b\n\n  c", 3, "empty line"), ("a: {b: c}", 1, "no JSON"), ("hello", 1, "name: value"),
      ("a: 1\n---\nb: 2", 2, "more than one document"),
      (String(repeating: "- ", count: 100) + "a", 1, "nested"),
    ])
  func faults(_ yaml: String, _ line: Int, _ words: String) {
    let fault = #expect(throws: PlainYAML.Fault.self) { try PlainYAML.parse(yaml) }
    #expect(fault?.line == line)
    #expect(fault?.reason.contains(words) == true, "\(fault?.reason ?? "")")
  }
}
