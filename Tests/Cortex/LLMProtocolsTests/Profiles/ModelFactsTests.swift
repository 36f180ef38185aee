import JSON
import Testing

@testable import LLMProtocols

@Suite struct ModelFactsTests {
  private func effortSent(_ effort: String, to entry: JSONValue) throws -> String? {
    var quirks = ProviderQuirks(apis: [.chat], [])
    quirks.add(ModelFacts(JSONDocument(encoding: entry).root, name: "m"))
    let body = JSONDocument(encoding: ["reasoning_effort": .string(effort)])
    let repaired = try quirks.repair(body, api: .chat, isTranslated: false) ?? body
    return repaired.root.member("reasoning_effort")?.string
  }

  @Test func anEffortIsLoweredOnlyIfTheModelHasNoHigherOne() throws {
    let scale = ModelRequest.efforts
    for subset in 1..<(1 << scale.count) {
      let levels = scale.indices.filter { subset >> $0 & 1 == 1 }
      let entry: JSONValue = ["reasoning_effort_levels": .array(levels.map { .string(scale[$0]) })]
      for asked in scale.indices {
        let expected = levels.first { $0 >= asked } ?? levels[levels.count - 1]
        #expect(try effortSent(scale[asked], to: entry) == scale[expected])
      }
    }
  }

  @Test(arguments: [
    ("supports_reasoning", true, "max", "max"),
    ("supports_xhigh_reasoning_effort", true, "max", "xhigh"),
    ("supports_xhigh_reasoning_effort", false, "max", "high"),
    ("supports_max_reasoning_effort", true, "xhigh", "max"),
    ("supports_none_reasoning_effort", false, "none", "minimal"),
  ])
  func flagsDescribeTheEfforts(flag: String, value: Bool, asked: String, sent: String) throws {
    #expect(try effortSent(asked, to: [flag: .bool(value)]) == sent)
  }
}
