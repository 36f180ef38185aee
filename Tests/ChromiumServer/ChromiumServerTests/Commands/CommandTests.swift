import JSON
import Testing

@testable import ChromiumServer

@Suite struct CommandTests {
  private func setting(_ message: String) throws -> String {
    let command = try #require(try Command(parsing: Array(message.utf8)))
    return String(decoding: try command.setting("c", to: "v\""), as: UTF8.self)
  }

  @Test(arguments: [
    (#"{"method":"A.b"}"#, #"{"params":{"c":"v\""},"method":"A.b"}"#),
    (#"{ "method":"A.b","params":{}}"#, #"{ "method":"A.b","params":{"c":"v\""}}"#),
    (#"{"method":"A.b","params":{"d":1}}"#, #"{"method":"A.b","params":{"c":"v\"","d":1}}"#),
    (
      #"{"method":"A.b","params":{"d":1,"c":[2]},"id":1}"#,
      #"{"method":"A.b","params":{"d":1,"c":"v\""},"id":1}"#
    ),
    (#"{"params":null,"method":"A.b"}"#, #"{"params":{"c":"v\""},"method":"A.b"}"#),
    (#"{"method":"A.b","params":{"\u0063":null}}"#, #"{"method":"A.b","params":{"\u0063":"v\""}}"#),
  ])
  func settingAParameterPreservesTheRest(_ message: String, _ expected: String) throws {
    #expect(try setting(message) == expected)
    let root = try JSONDocument(parsing: Array(expected.utf8)).root
    #expect(try root.field("params", "c")?.string == "v\"")
  }

  @Test func aDuplicateParameterCannotBeSet() throws {
    let message = #"{"method":"A.b","params":{"c":1,"c":2}}"#
    #expect(throws: JSONError.self) { try setting(message) }
  }

  @Test func aMessageWithoutAMethodIsNoCommand() throws {
    let other = try Command(parsing: Array(#"{"id":1}"#.utf8))
    #expect(other?.method == nil)
  }
}
