import JSON
import NIOHTTP1
import Testing

@testable import Providers

@Suite struct AffinityTests {
  private func affinity(
    _ body: String, headers: HTTPHeaders = [:], caller: String = "ada"
  ) throws -> Affinity {
    let root = try JSONDocument(parsing: Array(body.utf8)).root
    return Affinity(request: root, headers: headers, caller: caller)
  }

  @Test(arguments: [
    #"{"messages":[{"role":"system","content":"It is noon."},{"role":"user","content":"Hi"}]}"#,
    #"{"messages":[{"role":"user","content":"H\u0069"},{"role":"user","content":"More"}]}"#,
    #"""
    {"system":[{"type":"text","text":"x-anthropic-billing-header: cch=1"}],
     "metadata":{"user_id":"u1"},"messages":[{"role":"user","content":
      [{"type":"text","text":"Hi","cache_control":{"type":"ephemeral"}}]}]}
    """#,
    #"{"input":[{"role":"user","content":[{"type":"input_text","text":"Hi"}]}]}"#,
    #"{"input":"Hi","previous_response_id":null,"tools":[{"parameters":{"file_id":{}}}]}"#,
  ])
  func staysTheSameDuringAConversation(_ body: String) throws {
    #expect(try affinity(body) == affinity(#"{"input":"Hi"}"#))
  }

  @Test func differsByCallerTextAndImage() throws {
    func image(_ fields: String) throws -> Affinity {
      try affinity(#"{"messages":[{"role":"user","content":[{\#(fields)}]}]}"#)
    }
    let all = try [
      affinity(#"{"input":"Hi"}"#), affinity(#"{"input":"Hi"}"#, caller: "bob"),
      affinity(#"{"input":"Ho"}"#), image(#""source":{"data":"AA"}"#),
      image(#""source":{"data":"BB"}"#),
    ]
    #expect(Set(all.compactMap(\.key)).count == all.count)
    #expect(try image(#""cache_control":{"type":"ephemeral"},"source":{"data":"AA"}"#) == all[3])
  }

  @Test func everyByteOfALongTextCounts() throws {
    let texts = [0, 7, 8, 2500, 4999, 5002].map {
      String(repeating: "a", count: $0) + "b" + String(repeating: "a", count: 5002 - $0)
    }
    let all = try texts.map { try affinity(#"{"input":"\#($0)"}"#) }
    #expect(Set(all.compactMap(\.key)).count == all.count)
    let blocks = #"{"messages":[{"role":"user","content":[{"text":"\#(texts[0])"}]}]}"#
    #expect(try affinity(blocks) == all[0])
  }

  @Test func aSessionOutlastsTheFirstMessage() throws {
    let key = try affinity(#"{"input":"Hi","prompt_cache_key":"session-1"}"#).key
    #expect(try affinity(#"{"input":"Summary"}"#, headers: ["Session-Id": "session-1"]).key == key)
    #expect(try affinity(#"{"metadata":{"user_id":"session-1"}}"#).key == key)
    #expect(
      try affinity(#"{"previous_response_id":"r","prompt_cache_key":"session-1"}"#).key == key)
  }

  @Test(arguments: [
    #"{"input":"Hi","previous_response_id":"r"}"#, #"{"input":"Hi","conversation":"c"}"#,
    #"{"input":[{"id":"msg_1"}]}"#, #"{"input":"Hi","tools":[{"vector_store_ids":["v"]}]}"#,
    #"{"messages":[{"role":"user","content":[{"source":{"file_id":"f"}}]}]}"#,
  ])
  func findsStoredState(_ body: String) throws {
    #expect(try affinity(body) == Affinity(key: nil, usesStoredState: true))
  }

  @Test(arguments: ["{}", "[]", #"{"messages":[1,null,{"role":"user"}],"metadata":2}"#])
  func otherBodiesHaveNoKey(_ body: String) throws {
    #expect(try affinity(body) == Affinity())
  }
}
