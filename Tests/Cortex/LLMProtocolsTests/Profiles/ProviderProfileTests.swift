import Foundation
import JSON
import LLMProtocols
import TestSupport
import Testing

@Suite struct ProviderProfileTests {
  @Test(arguments: ProviderProfile.all)
  func thePageListsEachProfile(profile: ProviderProfile) throws {
    let path = "../../../../docs/reference/cortex-api.md"
    let page = try String(
      contentsOf: URL(filePath: path, relativeTo: URL(filePath: #filePath)), encoding: .utf8)
    let version = "[\(profile.version)](\(profile.source))"
    #expect(page.contains("| `\(profile.name)` | \(version) | \(profile.evidence.rawValue) |"))
  }

  @Test(arguments: [
    ("API.OpenAI.com", "openai"), ("eu.api.openai.com", "openai"), ("a.openai.azure.com", "azure"),
    ("api.anthropic.com", "anthropic"), ("notapi.openai.com", "generic"), ("::1", "generic"),
  ])
  func theHostSelectsAProfile(host: String, name: String) {
    #expect(ProviderProfile.detect(host: host).name == name)
  }

  @Test func ollamaIsDetectedFromItsPort() {
    #expect(ProviderProfile.detect(host: "localhost", port: 11434).name == "ollama")
  }

  @Test(arguments: ProviderProfile.all, ModelAPI.allCases)
  func aRequestThatNeedsNoRepairKeepsItsBytes(profile: ProviderProfile, api: ModelAPI) throws {
    let body =
      #" { "messages": [ {"role":"user", "content":"\u0061"} ], "input": [ {} ], "x":1e0 } "#
    #expect(try profile.quirks.repair(json(body).document, api: api, isTranslated: false) == nil)
  }

  @Test(arguments: [
    (
      ModelAPI.messages,
      "'messages':[{'content':[{'type':'thinking','signature':'cortex:text:YQ'}]},{'content':[{'id':'c__cortex__e30'}]}]",
      "'messages':[{'content':[{'id':'c'}]}]"
    ),
    (
      .responses,
      "'input':[{'type':'reasoning','encrypted_content':'cortex:thinking:s'},{'call_id':'c__cortex__e30'}]",
      "'input':[{'call_id':'c'}]"
    ),
    (
      .chat, "'messages':[{'reasoning_details':[{'signature':'cortex:thinking:s'}]}]",
      "'messages':[{}]"
    ),
  ])
  func whatATranslationAddedIsNotForwarded(api: ModelAPI, sent: String, expected: String) throws {
    let repaired = try ProviderProfile.generic.quirks.repaired(
      object(members: sent), api: api, isTranslated: false)
    #expect(try repaired == JSONValue(object(members: expected)))
  }

  @Test func repairedEventsAreCompleteAndStayAsTheyAre() throws {
    let events = [
      "'type':'response.created','response':{}",
      "'type':'response.output_item.added','item':{'id':'r','type':'reasoning'}",
      "'type':'response.output_item.added','item':{'call_id':'c','type':'function_call'}",
      "'type':'response.function_call_arguments.delta','item_id':'c'",
      "'type':'response.reasoning_text.delta','item_id':'r'",
      "'type':'response.output_item.done','item':{'id':'r'}",
      "'type':'response.output_text.delta','sequence_number':9007199254740991,'item_id':[]",
    ].map { ServerSentEvent(data: "{" + $0.replacing("'", with: "\"") + "}") }
    var repair = ResponsesStreamRepair()
    let values = try events.map { repair.repair($0) }.map { try JSONValue(parsing: $0.data) }
    #expect(values.map { $0["output_index"]?.integer } == [nil, 0, 1, 1, 0, 0, 1])
    #expect(values.prefix(6).map { $0["sequence_number"]?.integer } == Array(0..<6))
    #expect(values[0]["response"]?["output"] == [] && values[2]["item"]?["arguments"] == "")
    var random = SeededRandom(seed: 1)
    for _ in 0..<Soak.size(100, soaking: 10_000) {
      var (first, second) = (ResponsesStreamRepair(), ResponsesStreamRepair())
      let repaired = (events + events).shuffled(using: &random).map { first.repair($0) }
      #expect(repaired.map { second.repair($0) } == repaired)
    }
  }
}
