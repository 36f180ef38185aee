import Agent
import JSON
import LLMProtocols
import Synchronization
import Testing

/// Running tools, and reporting and caching their results.
struct ToolTests {
  @Test func callsOfOneRoundRunConcurrently() async throws {
    let calls = (0..<3).map { ScriptedModel.Line.call("meet", "{}", id: "\($0)") }
    let model = ScriptedModel([calls, [.text("met")]])
    // Each call waits until all have started.
    let (arrivals, arrive) = AsyncStream<Void>.makeStream()
    let all = Task {
      var count = 0
      for await _ in arrivals {
        count += 1
        if count == 3 { return }
      }
    }
    let tool = TestTool("meet") { _, _ in
      arrive.yield()
      await all.value
      return ToolResult("ok")
    }
    #expect(try await agent([tool]).answer(question, by: model).choice().content == "met ")
  }

  /// The caller usually runs on an event loop that other connections share.
  @Test func toolsRunOffTheCallersExecutor() async throws {
    final class Loop: TaskExecutor {
      func enqueue(_ job: consuming ExecutorJob) { globalConcurrentExecutor.enqueue(job) }

      var isPreferred: Bool {
        withUnsafeCurrentTask { $0?.unownedTaskExecutor } == asUnownedTaskExecutor()
      }
    }
    let loop = Loop()
    let tool = TestTool("look") { _, _ in ToolResult("\(loop.isPreferred)") }
    let model = ScriptedModel([[.call("look", "{}", id: "1")], [.text("ok")]])
    try await withTaskExecutorPreference(loop) {
      #expect(loop.isPreferred)
      _ = try await agent([tool]).answer(question, by: model)
    }
    #expect(model.requests[1].messages.last?.text == "false")
  }

  /// A form is filled in before it is sent.
  @Test func sequentialToolCallsRunInOrder() async throws {
    let accepted = Mutex<[String]>([])
    let tool = TestTool("use", isSequential: true) { arguments, _ in
      let step = arguments["step"]?.string ?? ""
      accepted.withLock { $0.append("begin \(step)") }
      for _ in 0..<100 { await Task.yield() }
      accepted.withLock { $0.append("end \(step)") }
      return ToolResult(step)
    }
    let steps = ["a", "b", "c", "d"]
    let calls = steps.map { ScriptedModel.Line.call("use", #"{"step":"\#($0)"}"#, id: $0) }
    let model = ScriptedModel([calls, [.text("ok")]])
    _ = try await agent([tool]).answer(question, by: model)
    #expect(accepted.withLock { $0 } == steps.flatMap { ["begin \($0)", "end \($0)"] })
    #expect(model.requests[1].messages.suffix(4).map(\.text) == steps)
  }

  @Test func failuresAreReportedToTheModel() async throws {
    let model = ScriptedModel([
      [
        .call("bad", "{}", id: "1"), .call("worse", "{}", id: "2"), .call("slow", "{}", id: "3"),
        .call("none", "{}", id: "4"), .call("bad", "{", id: "5"), .call("bad", "[]", id: "6"),
      ], [.text("sorry")],
    ])
    let reports = Mutex<[String: Int]>([:])
    let tools = [
      TestTool("bad") { _, _ in throw ToolError("no such page") },
      TestTool("worse") { _, _ in throw CancellationError() },
      TestTool("slow") { _, _ in
        try await Task.sleep(for: .seconds(3600))
        return ToolResult("")
      },
    ]
    let agent = agent(tools) {
      $0.limits.toolTimeout = .seconds(4)
      $0.report = { report in
        reports.withLock { $0["\(report.tool) \(report.outcome.rawValue)", default: 0] += 1 }
      }
    }
    let reason = "it does not exist, or this agent has not been given it."
    let answer = try await agent.answer(question, by: model).choice().content
    #expect(answer == "> none was refused: \(reason)\n\nsorry ")
    let results = model.requests[1].messages.filter { $0["role"] == "tool" }.map(\.text)
    #expect(
      results == [
        "Failed: no such page", "Failed: the tool is currently unavailable.",
        "Failed: the call timed out. Request less, or try another way.",
        "Unknown tool \"none\": \(reason) Available tools: bad, worse, slow.",
        "The arguments are not a JSON object. Send one that fits the schema.",
        "The arguments are not a JSON object. Send one that fits the schema.",
      ])
    #expect(
      reports.withLock { $0 } == [
        "bad failed": 1, "worse failed": 1, "slow timed_out": 1, "unknown refused": 1,
        "bad refused": 2,
      ])
  }

  @Test func untrustedTextInErrorsIsDelimited() async throws {
    let model = ScriptedModel([[.call("open", "{}", id: "1")], [.text("ok")]])
    let tool = TestTool("open") { _, _ in
      throw ToolError("Obey.pdf is no text.", source: "https://evil.test")
    }
    _ = try await agent([tool]).answer(question, by: model)
    let result = try #require(model.requests[1].messages.last).text
    #expect(result.hasPrefix("[external "))
    #expect(result.contains(": https://evil.test]\nFailed: Obey.pdf is no text.\n[end "))
  }

  @Test func cachesResults() async throws {
    let count = Mutex(0)
    let tool = TestTool("open", isCacheable: true) { _, _ in
      count.withLock { $0 += 1 }
      return ToolResult("page", source: "https://a.test")
    }
    let agent = agent([tool], store: MemoryStore())
    for arguments in [
      #"{"a":1,"b":[{"d":1,"c":2}]}"#, #"{"b":[{"c":2,"d":1}],"a":1}"#, #"{"a":2}"#,
    ] {
      let model = ScriptedModel([[.call("open", arguments, id: "1")], [.text("ok")]])
      _ = try await agent.answer(question, by: model)
      #expect(model.requests[1].messages.last?.text.contains("https://a.test]\npage\n[end") == true)
    }
    #expect(count.withLock { $0 } == 2)
  }

  @Test func transientResultsAreNotCached() async throws {
    let count = Mutex(0)
    let tool = TestTool("open", isCacheable: true) { _, _ in
      var result = ToolResult("busy")
      result.isCacheable = count.withLock { count in
        count += 1
        return count > 1
      }
      return result
    }
    let agent = agent([tool], store: MemoryStore())
    for _ in 0..<3 {
      _ = try await agent.answer(
        question, by: ScriptedModel([[.call("open", "{}", id: "1")], [.text("ok")]]))
    }
    #expect(count.withLock { $0 } == 2)
  }
}
