import Core
import JSON
import ServiceKit
import TestSupport
import Testing

@testable import WebTools

@Suite struct SessionTests {
  @Test func sendsTheSessionIDAfterTheHandshake() async throws {
    try await ScriptedMCPServer.with { _, _ in
      false
    } _: { client, server in
      let text = try await client.text("add", ["a": 1, "b": 2])
      #expect(text == "3")
      let names = server.requests.current.map(\.name)
      #expect(names == ["initialize", "notifications/initialized", "tools/call"])

      let first = try await server.request("initialize")
      #expect(first.message["params"]?["protocolVersion"] == "2025-11-25")
      #expect(first.message["params"]?["capabilities"] == [:])
      #expect(first.header("Accept") == "application/json, text/event-stream")
      #expect(first.header("Mcp-Session-Id") == nil)
      for request in server.requests.current.dropFirst() {
        #expect(request.header("Mcp-Session-Id") == ScriptedMCPServer.sessionID)
        #expect(request.header("MCP-Protocol-Version") == "2025-11-25")
      }
      let call = try await server.request("tools/call")
      #expect(call.message["params"]?["arguments"] == ["a": 1, "b": 2])

      await client.close()
      #expect(
        try await server.request("DELETE").header("Mcp-Session-Id") == ScriptedMCPServer.sessionID)
      #expect(await failure { _ = try await client.tools() }?.kind == .closed)
    }
  }

  @Test func sendsHeadersWithoutLeakingThem() async throws {
    try await ScriptedMCPServer.with {
      $0.headers = [("Authorization", .init("Bearer hush"))]
    } _: { request, connection in
      guard request.name == "tools/call" else { return false }
      try await connection.send(401, "")
      return true
    } _: { client, server in
      let error = try #require(await failure { _ = try await client.call("add", [:]) })
      #expect(error.kind == .status(401))
      #expect("\(error)".contains("credentials"))
      #expect(!"\(error) \(client.server)".contains("hush"))
      #expect(server.requests.current.allSatisfy { $0.header("Authorization") == "Bearer hush" })
    }
  }

  @Test func manyCallsShareOneSession() async throws {
    try await ScriptedMCPServer.with { request, connection in
      guard request.name == "tools/call" else { return false }
      let number = request.message["params"]?["arguments"]?["n"]?.integer ?? 0
      try await connection.result(
        request, #"{"content":[{"type":"text","text":"\#(number)"}]}"#)
      return true
    } _: { client, server in
      try await withThrowingTaskGroup(of: (Int, String).self) { group in
        for number in 0..<40 {
          group.addTask {
            (number, try await client.text("echo", ["n": .number("\(number)")]))
          }
        }
        for try await (number, text) in group { #expect(text == "\(number)") }
      }
      #expect(server.count("initialize") == 1)
      #expect(Set(server.requests.current.filter { $0.id > 0 }.map(\.id)).count == 41)
    }
  }

  @Test func reopensAnEndedSessionOnce() async throws {
    for answer in [
      (404, ""),
      (
        400,
        #"{"jsonrpc":"2.0","id":null,"error":{"code":-32000,"message":"Bad Request: No valid session ID"}}"#
      ),
    ] {
      try await ScriptedMCPServer.with { request, connection in
        guard request.name == "tools/call", request.id < 3 else { return false }
        try await connection.send(answer.0, answer.1)
        return true
      } _: { client, server in
        let text = try await client.text()
        #expect(text == "3")
        #expect(server.count("initialize") == 2)
        #expect(server.count("tools/call") == 2)
      }
    }
    try await ScriptedMCPServer.with { request, connection in
      guard request.name == "tools/call" else { return false }
      try await connection.send(404, "")
      return true
    } _: { client, server in
      #expect(await failure { _ = try await client.call("add", [:]) }?.kind == .sessionEnded)
      #expect(server.count("tools/call") == 2)
    }
  }

  @Test func acceptsOnlyKnownRevisions() async throws {
    for (revision, isKnown) in [("2025-03-26", true), ("1999-01-01", false)] {
      try await ScriptedMCPServer.with { request, connection in
        guard request.name == "initialize" else { return false }
        try await connection.result(
          request, #"{"protocolVersion":"\#(revision)","capabilities":{"tools":{}}}"#)
        return true
      } _: { client, server in
        let error = await failure { _ = try await client.call("add", [:]) }
        if isKnown {
          #expect(error == nil)
          let call = try await server.request("tools/call")
          #expect(call.header("MCP-Protocol-Version") == revision)
          #expect(call.header("Mcp-Session-Id") == nil)
        } else {
          #expect(error?.kind == .malformed)
          #expect(error?.message.contains("1999-01-01") == true)
        }
      }
    }
  }

  @Test func aHandshakeThatFailedIsTriedAgainByTheNextCall() async throws {
    try await ScriptedMCPServer.with { request, connection in
      guard request.name == "initialize", request.id == 1 else { return false }
      try await connection.send(503, "")
      return true
    } _: { client, _ in
      #expect(await failure { _ = try await client.call("add", [:]) }?.kind == .status(503))
      #expect(await failure { _ = try await client.call("add", [:]) } == nil)
    }
  }

  @Test func followsARedirectToAnotherPathOfTheServer() async throws {
    try await ScriptedMCPServer.with { request, connection in
      guard request.http.line != "POST /mcp/", request.name != "DELETE" else { return false }
      try await connection.send(307, "", ["Location: /mcp/"])
      return true
    } _: { client, server in
      #expect(await failure { _ = try await client.call("add", [:]) } == nil)
      #expect(server.count("initialize") == 2)
      #expect(server.count("tools/call") == 1)
    }
    try await ScriptedMCPServer.with { _, connection in
      try await connection.send(
        308, "", ["Location: https://example.org/mcp?key=hush"])
      return true
    } _: { client, _ in
      let error = try #require(await failure { _ = try await client.call("add", [:]) })
      #expect("\(error)".hasSuffix("its address is https://example.org/mcp"))
    }
  }

  @Test func cancellingOneCallerKeepsTheSession() async throws {
    let (arrived, open) = (Gate(), Gate())
    try await ScriptedMCPServer.with { request, _ in
      guard request.name == "initialize" else { return false }
      arrived.open()
      await open.pass()
      return false
    } _: { client, server in
      let first = Task { try await client.call("add", [:]) }
      await arrived.pass()
      let second = Task { try await client.text() }
      first.cancel()
      #expect(await failure { _ = try await first.value }?.kind == .cancelled)
      open.open()
      let text = try await second.value
      #expect(text == "3")
      #expect(server.count("initialize") == 1)
    }
  }

  @Test func sessionIDsThatCannotBeSentAreRefused() async throws {
    try await ScriptedMCPServer.with { request, connection in
      guard request.name == "initialize" else { return false }
      try await connection.result(
        request, #"{"protocolVersion":"2025-06-18","capabilities":{}}"#, ["Mcp-Session-Id: a b"])
      return true
    } _: { client, _ in
      #expect(await failure { _ = try await client.call("add", [:]) }?.kind == .malformed)
    }
  }
}
