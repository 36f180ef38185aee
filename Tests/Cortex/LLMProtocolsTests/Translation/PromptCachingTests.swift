import JSON
import LLMProtocols
import Testing

@Suite struct PromptCachingTests {
  private static let user = "{'role':'user','content':'u'}"
  private static let assistant = "{'role':'assistant','content':'a'}"
  private static let call = "{'type':'function_call','call_id':'c','name':'f','arguments':'{}'}"

  /// Translates a request in which `SHORT` and `LONG` stand for markers.
  ///
  /// - Returns: The provider's markers as `section.block:ttl`. Section 0 has the tools, section 1
  ///   the system prompt, and each further one a message.
  private func markers(
    _ members: String, from client: ModelAPI = .chat
  ) throws -> (sent: [String], ignored: [String]) {
    let (body, translation) = try translate(request(members), from: client, to: .messages)
    let contents = (body["messages"]?.array ?? []).map { $0["content"] }
    var sent: [String] = []
    for (section, blocks) in ([body["tools"], body["system"]] + contents).enumerated() {
      for (index, block) in (blocks?.array ?? []).enumerated() {
        guard let marker = block["cache_control"] else { continue }
        #expect(marker["type"] == "ephemeral")
        sent.append("\(section).\(index):\(marker["ttl"]?.string ?? "5m")")
      }
    }
    return (sent, translation.ignoredFields)
  }

  private func request(_ members: String) throws -> [UInt8] {
    let members = members.replacing("SHORT", with: "'cache_control':{'type':'ephemeral'}")
      .replacing("LONG", with: "'cache_control':{'type':'ephemeral','ttl':'1h'}")
    return try object(members: members).document.bytes
  }

  private static let forwarded: [(ModelAPI, String, String)] = [
    (.chat, "'messages':[{'role':'system','content':'s',LONG},\(user)]", "1.0:1h"),
    (
      .chat, "'messages':[{'role':'user','content':[{'type':'text','text':'t',SHORT}]},\(user)]",
      "2.0:5m"
    ),
    (.chat, "'messages':[\(user)],'tools':[{'function':{'name':'f'},SHORT}]", "0.0:5m"),
    (.chat, "'messages':[\(user)],'tools':[{'function':{'name':'f',LONG}}]", "0.0:1h"),
    (.chat, "'messages':[\(user),\(assistant),\(user)],LONG", "4.0:1h"),
    (
      .chat,
      "'messages':[{'role':'assistant','tool_calls':[{'id':'c','function':{'name':'f'},SHORT}]}]",
      "2.0:5m"
    ),
    (.responses, "'input':[{'role':'user','content':'u',LONG},\(assistant)]", "2.0:1h"),
    (.responses, "'input':'u','tools':[{'type':'function','name':'f',SHORT}]", "0.0:5m"),
    (
      .responses,
      "'input':[\(user),\(call),\(user),{'type':'function_call_output','call_id':'c',"
        + "'output':[{'type':'input_text','text':'t',SHORT}]}]", "4.0:5m"
    ),
  ]

  @Test(arguments: forwarded)
  func aMarkerReachesItsBlock(client: ModelAPI, members: String, expected: String) throws {
    let (sent, ignored) = try markers(members, from: client)
    #expect(sent == [expected])
    #expect(ignored.isEmpty)
  }

  @Test func aRequestWithoutMarkersIsCachedUnlessItOptsOut() throws {
    let history = String(repeating: "\(Self.user),\(Self.assistant),", count: 2) + Self.user
    let members = "'instructions':'s','tools':[{'type':'function','name':'f'}],'input':[\(history)]"
    #expect(
      try markers(members, from: .responses).sent == ["0.0:5m", "1.0:5m", "4.0:5m", "6.0:5m"])
    let (sent, ignored) = try markers(
      members + ",'prompt_cache_options':{'mode':'explicit'}", from: .responses)
    #expect(sent.isEmpty && ignored.isEmpty)
  }

  @Test func anOpenAIBreakpointAddsToAutomaticCaching() throws {
    let part = "{'type':'text','text':'t','prompt_cache_breakpoint':{'ttl':'30m'}}"
    let members = "'instructions':'s','input':[{'role':'user','content':[\(part)]},\(Self.user)]"
    #expect(try markers(members, from: .responses).sent == ["1.0:1h", "2.0:1h", "2.1:5m"])
  }

  @Test func atMostFourMarkersAreSentWithTheLongerLifetimesFirst() throws {
    let messages = ["SHORT", "SHORT", "SHORT", "LONG", "SHORT", "SHORT"]
      .map { "{'role':'user','content':'u',\($0)}" }
    let (sent, ignored) = try markers("'messages':[\(messages.joined(separator: ","))]")
    #expect(sent == ["2.0:1h", "2.3:1h", "2.4:5m", "2.5:5m"])
    #expect(ignored == ["messages.1.cache_control", "messages.2.cache_control"])
  }

  @Test func aMarkerWithoutABlockIsReported() throws {
    let (sent, ignored) = try markers(
      "'messages':[{'role':'system','content':'',SHORT},\(Self.user)]")
    #expect(sent == ["2.0:5m"])
    #expect(ignored == ["messages.0.cache_control"])
  }

  @Test(arguments: [ModelAPI.chat, .responses])
  func markersForOtherAPIsAreReported(provider: ModelAPI) throws {
    let members =
      "'model':'m','max_tokens':9,'system':[{'type':'text','text':'s',LONG}],"
      + "'tools':[{'name':'f','input_schema':{},LONG}],'messages':[\(Self.user)],LONG"
    let marked = try translate(request(members), to: provider)
    let plain = try translate(request(members.replacing(",LONG", with: "")), to: provider)
    #expect(marked.body == plain.body)
    #expect(
      marked.translation.ignoredFields == [
        "cache_control", "tools.0.cache_control", "system.0.cache_control",
      ])
  }
}
