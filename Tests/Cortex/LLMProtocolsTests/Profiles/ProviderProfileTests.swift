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
    let apis = profile.quirks.apis.map(\.rawValue).joined(separator: ", ")
    let row = page.split(separator: "\n").first { $0.hasPrefix("| `\(profile.name)` | [") }
    #expect(row?.contains("| \(apis) |") == true)
  }

  @Test(arguments: [
    ("API.OpenAI.com", "openai"), ("eu.api.openai.com", "openai"), ("a.openai.azure.com", "azure"),
    ("api.anthropic.com", "anthropic"), ("notapi.openai.com", "generic"), ("::1", "generic"),
  ])
  func theHostSelectsAProfile(host: String, name: String) {
    #expect(ProviderProfile.detect(host: host).name == name)
  }

  @Test(arguments: ["ollama", "llama.cpp"])
  func aLocalServerGetsStructuredOutputThroughChatCompletions(name: String) throws {
    let quirks = try #require(ProviderProfile(named: name)).quirks
    let request = try object(members: "'top_k':1,'output_config':{'format':{}}")
    #expect(quirks.api(for: .responses, request: request) == .chat)
    #expect(quirks.api(for: .messages, request: request) == .chat)
  }

  @Test(arguments: [
    ("llama.cpp", "", "llama.cpp"),
    ("", "'id':'resp_918543','store':false,'presence_penalty':0", "ollama"),
    ("", "'response':{'id':'resp_7','store':false,'presence_penalty':0}", "ollama"),
    ("", "'id':'resp_0a1b','store':false,'presence_penalty':0", "none"),
    ("", "'id':'resp_1'", "none"),
  ])
  func aResponseRevealsALocalServer(server: String, members: String, name: String) throws {
    var quirks = ProviderProfile.generic.quirks
    let body = try object(members: members).document.bytes
    let isEvent = members.hasPrefix("'response'")
    let start = isEvent ? bytes("event: response.created\ndata: \(text(body))\n\nev") : body
    #expect(quirks.adapted(toServer: server, start: start) == ProviderProfile(named: name)?.quirks)
    quirks.useOnly([.responses])
    #expect(quirks.adapted(toServer: server, start: start) == nil)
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
    let events = try [
      "'type':'response.created','response':{}",
      "'type':'response.output_item.added','item':{'id':'r','type':'reasoning'}",
      "'type':'response.output_item.added','item':{'call_id':'c','type':'function_call'}",
      "'type':'response.function_call_arguments.delta','item_id':'c'",
      "'type':'response.reasoning_text.delta','item_id':'r'",
      "'type':'response.output_item.done','item':{'id':'r'}",
      "'type':'response.output_text.delta','sequence_number':9007199254740991,'item_id':[]",
    ].map { try ResponsesEvent(parsing: Array("{\($0)}".replacing("'", with: "\"").utf8)) }
    var repair = ResponsesStreamRepair()
    let values = try events.map { try JSONValue(parsing: repair.repair($0).root.document.bytes) }
    #expect(values.map { $0["output_index"]?.integer } == [nil, 0, 1, 1, 0, 0, 1])
    #expect(values.prefix(6).map { $0["sequence_number"]?.integer } == Array(0..<6))
    #expect(values[0]["response"]?["output"] == [] && values[2]["item"]?["arguments"] == "")
    var random = SeededRandom(seed: 1)
    for _ in 0..<Soak.size(100, soaking: 10_000) {
      var (first, second) = (ResponsesStreamRepair(), ResponsesStreamRepair())
      let repaired = (events + events).shuffled(using: &random).map { first.repair($0) }
      let again = repaired.map { second.repair($0) }
      #expect(again.map(\.root.document.bytes) == repaired.map(\.root.document.bytes))
    }
  }
}
