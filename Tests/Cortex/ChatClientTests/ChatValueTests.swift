import ArgumentParser
import LLMProtocols
import ServiceKit
import Testing

@testable import ChatClient

@Suite struct ChatValueTests {
  private func events(_ data: String) -> [ChatEvent] {
    var events: [ChatEvent] = []
    ChatEvent.read(.event(ServerSentEvent(data: data)), into: &events)
    return events
  }

  @Test func eventsAreRead() {
    #expect(events(#"{"choices":[{"delta":{"role":"assistant","content":""}}]}"#) == [])
    #expect(events(#"{"choices":[{"delta":{"content":"a\nb"}}]}"#) == [.text("a\nb")])
    #expect(events(#"{"choices":[{"delta":{"refusal":"no"}}]}"#) == [.text("no")])
    #expect(events(#"{"choices":[],"usage":{"total_tokens":1}}"#) == [])
    #expect(events("[DONE]") == [.end])
    for (text, kind) in [
      ("{", "malformed"), (#"{"error":{"message":"Gone.","type":"x"}}"#, "Gone."),
    ] {
      guard case .failure(let failure) = events(text).first else {
        Issue.record("\(text) is not a failure")
        continue
      }
      #expect(failure.kind == .interrupted)
      #expect(failure.description.contains(kind))
    }
    guard case .note? = events(#"{"choices":[{"delta":{},"finish_reason":"length"}]}"#).first else {
      Issue.record("the truncation is not reported")
      return
    }
  }

  @Test func commentsAreProgressExceptKeepAlives() {
    var events: [ChatEvent] = []
    for comment in [" keep-alive", "", " ", " open_url https://x"] {
      ChatEvent.read(.comment(Array(comment.utf8)), into: &events)
    }
    #expect(events == [.progress("open_url https://x")])
  }

  @Test func statusesAreExitCodes() {
    for (status, kind) in [
      (400, ChatError.Kind.refused), (401, .unauthorized), (403, .unauthorized), (404, .refused),
      (410, .interrupted), (429, .rateLimited), (500, .failed), (503, .failed),
    ] {
      #expect(ChatError(status: status, message: "m", retryAfter: nil).kind == kind)
    }
    let rateLimited = ChatError(status: 429, message: "Spent.", retryAfter: "60")
    #expect(rateLimited.description.contains("Spent.") && rateLimited.description.contains("60 s"))
  }

  @Test func stripsTerminalControlCharacters() {
    #expect(TerminalText.sanitized("a\tb\n\u{1B}[2Jc\u{9B}d\rü🎉") == "a\tb\n[2Jcdü🎉")
    #expect(TerminalText.line("a\nb\u{7}") == "a b")
  }

  @Test func optionsComeFromFlagsAndEnvironment() throws {
    func resolve(
      _ arguments: [String], _ environment: [String: String] = [:]
    ) throws -> ChatConfiguration {
      try ChatOptions.parse(arguments).resolve(environment: environment)
    }
    let plain = try resolve(["Why?"])
    #expect(plain.url == "http://127.0.0.1:8080")
    #expect(plain.question == "Why?" && !plain.usesAgent && plain.key == nil)
    let all = try resolve(
      ["-", "--cortex", "--url", "https://h/x", "--model", "m", "--system", "s"],
      ["OPENAI_API_KEY": "o", "CORTEX_API_KEY": "c", "URL": "ftp://x", "MODEL": "other"])
    #expect(all.url == "https://h/x" && all.usesAgent && all.model == "m" && all.system == "s")
    #expect(all.key == Secret("c"))
    #expect(try resolve(["q"], ["OPENAI_API_KEY": "o"]).key == Secret("o"))
    #expect(try resolve(["q"], ["CORTEX_URL": "http://h:1"]).url == "http://h:1")
    #expect(throws: UsageError.self) { try resolve(["q", "--url", "h:1"]) }
    #expect(throws: UsageError.self) { try resolve(["q", "--api-key-file", "/none"]) }
  }
}
