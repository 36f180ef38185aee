import Core
import JSON
import TestSupport
import Testing

@testable import WebTools

@Suite struct ResponseTests {
  static let result = #"{"content":[{"type":"text","text":"done"}]}"#

  @Test func handlesProgressAndRequestsBeforeTheResponse() async throws {
    try await ScriptedMCPServer.with { request, connection in
      guard request.name == "tools/call" else { return false }
      let token = request.message["params"]?["_meta"]?["progressToken"]?.integer ?? -1
      try await connection.beginEvents()
      try await connection.event("")
      for progress in [
        #""progressToken":\#(token),"progress":1,"total":4"#,
        #""progressToken":\#(token + 1),"progress":2"#,
        #""progressToken":\#(token),"progress":3.5,"message":"almost\nthere""#,
      ] {
        try await connection.event(
          #"{"jsonrpc":"2.0","method":"notifications/progress","params":{\#(progress)}}"#)
      }
      for (id, method) in [
        ("7", "ping"), (#""a\"b""#, "sampling/createMessage"), ("8", "roots/list"),
      ] {
        try await connection.event(#"{"jsonrpc":"2.0","id":\#(id),"method":"\#(method)"}"#)
      }
      try await connection.event(#"{"jsonrpc":"2.0","id":99999,"result":{}}"#)
      try await connection.event(MCPTestConnection.result(request.id, Self.result))
      try await connection.endEvents()
      return true
    } _: { client, server in
      let texts = StringRecorder()
      let text = try await client.text { texts.add($0) }
      #expect(text == "done")
      #expect(texts.all == ["1 of 4", "almost there"])
      let replies = server.requests.current.filter { $0.name == "reply" }.map(\.message)
      #expect(replies.map { $0["id"] } == [7, #"a"b"#, 8])
      #expect(replies[0]["result"] == [:])
      #expect(replies[1...].allSatisfy { $0["error"]?["code"] == -32601 })
    }
  }

  @Test func resumesAnInterruptedStream() async throws {
    try await ScriptedMCPServer.with { request, connection in
      switch request.name {
      case "tools/call":
        try await connection.beginEvents()
        try await connection.event("", id: "one", retry: 60)
        throw ScriptEnd()
      case "GET" where request.header("Last-Event-ID") == "one":
        try await connection.beginEvents()
        try await connection.event(
          #"{"jsonrpc":"2.0","method":"notifications/message","params":{}}"#, id: "two")
        // Close cleanly, as a server does that makes its clients poll.
        try await connection.endEvents()
      case "GET" where request.header("Last-Event-ID") == "two":
        try await connection.beginEvents()
        try await connection.event(MCPTestConnection.result(3, Self.result))
        try await connection.event(MCPTestConnection.result(2, Self.result))
        try await connection.endEvents()
      default: return false
      }
      return true
    } _: { client, server in
      let start = ContinuousClock.now
      let text = try await client.text()
      #expect(text == "done")
      #expect(ContinuousClock.now - start >= .milliseconds(120))
      #expect(server.count("tools/call") == 1)
      let get = try await server.request("GET")
      #expect(get.header("Accept") == "text/event-stream")
      #expect(get.header("Mcp-Session-Id") == ScriptedMCPServer.sessionID)
    }
  }

  @Test func doesNotRepeatACallThatCannotBeResumed() async throws {
    for id in [nil, "one"] {
      try await ScriptedMCPServer.with { request, connection in
        guard request.name == "tools/call" else { return false }
        try await connection.beginEvents()
        try await connection.event("", id: id, retry: 0)
        throw ScriptEnd()
      } _: { client, server in
        #expect(await failure { _ = try await client.call("work", [:]) }?.kind == .interrupted)
        #expect(server.count("tools/call") == 1)
        #expect(server.count("GET") == (id == nil ? 0 : 1))
      }
    }
  }

  @Test func limitsResumeAttempts() async throws {
    try await ScriptedMCPServer.with { request, connection in
      switch request.name {
      case "tools/call":
        try await connection.beginEvents()
        try await connection.event("", id: "one", retry: 0)
        throw ScriptEnd()
      case "GET":
        try await connection.send(503, "")
        return true
      default: return false
      }
    } _: { client, server in
      #expect(await failure { _ = try await client.call("work", [:]) }?.kind == .interrupted)
      #expect(server.count("GET") == 5)
    }
  }

  @Test func cancellationNotifiesTheServer() async throws {
    let arrived = Gate()
    try await ScriptedMCPServer.with { request, connection in
      guard request.name == "tools/call" else { return false }
      try await connection.beginEvents()
      arrived.open()
      try await connection.peer.waitForEnd()
      throw ScriptEnd()
    } _: { client, server in
      let call = Task { try await client.call("work", [:]) }
      await arrived.pass()
      call.cancel()
      #expect(await failure { _ = try await call.value }?.kind == .cancelled)
      let notice = try await server.request("notifications/cancelled")
      #expect(notice.message["params"]?["requestId"] == 2)
      #expect(notice.message["id"] == nil)
    }
  }

  @Test func timeoutNotifiesTheServer() async throws {
    for sendsEvents in [false, true] {
      try await ScriptedMCPServer.with {
        // Long enough for the call to be sent first.
        $0.timeout = .seconds(3)
      } _: { request, connection in
        guard request.name == "tools/call" else { return false }
        if sendsEvents {
          try await connection.beginEvents()
          while true {
            try await connection.event(
              #"{"jsonrpc":"2.0","method":"notifications/message","params":{}}"#, id: "x")
            try await Task.sleep(for: .milliseconds(50))
          }
        }
        try await connection.peer.waitForEnd()
        throw ScriptEnd()
      } _: { client, server in
        #expect(await failure { _ = try await client.call("work", [:]) }?.kind == .timedOut)
        _ = try await server.request("notifications/cancelled")
      }
    }
  }

  @Test(arguments: [
    (200, "application/json", "{", MCPError.Kind.malformed),
    (200, "application/json", "[]", .malformed),
    (200, "application/json", #"{"jsonrpc":"2.0","id":2}"#, .malformed),
    (200, "application/json", #"{"id":2,"id":3,"result":{}}"#, .malformed),
    (200, "text/html", "<p>", .malformed),
    (202, "", "", .malformed),
    (200, "text/event-stream", "data: {\n\n", .malformed),
    (200, "text/event-stream", "", .interrupted),
    (
      200, "application/json", #"{"id":2,"error":{"code":-32602,"message":"no\nsuch"}}"#,
      .refused(code: -32602)
    ),
    (
      400, "application/json", #"{"id":null,"error":{"code":-32600,"message":"x"}}"#,
      .refused(code: -32600)
    ),
    (500, "text/html", "<p>", .status(500)),
    (405, "text/html", "<p>", .status(405)),
  ])
  func malformedResponsesGiveDescriptiveErrors(
    _ status: Int, _ type: String, _ body: String, _ kind: MCPError.Kind
  ) async throws {
    try await ScriptedMCPServer.with { request, connection in
      guard request.name == "tools/call" else { return false }
      try await connection.send(status, body, type: type)
      return true
    } _: { client, _ in
      let error = try #require(await failure { _ = try await client.call("work", [:]) })
      #expect(error.kind == kind)
      #expect("\(error)".hasPrefix("MCP server played: "))
      #expect(!"\(error)".contains("\n"))
    }
  }

  @Test func nothingIsReadBeyondTheLimit() async throws {
    for isStream in [false, true] {
      try await ScriptedMCPServer.with {
        $0.messageLimit = 10_000
      } _: { request, connection in
        guard request.name == "tools/call" else { return false }
        let text = String(repeating: "x", count: 20_000)
        if isStream {
          try await connection.beginEvents()
          try await connection.event(text)
        } else {
          try await connection.send(200, #""\#(text)""#)
        }
        return true
      } _: { client, _ in
        #expect(await failure { _ = try await client.call("work", [:]) }?.kind == .malformed)
      }
    }
  }

  @Test func limitsServerRequests() async throws {
    try await ScriptedMCPServer.with { request, connection in
      guard request.name == "tools/call" else { return false }
      try await connection.beginEvents()
      // One more than the limit. The stream stays open, so only the limit can end the call.
      for _ in 1...101 { try await connection.event(#"{"jsonrpc":"2.0","id":1,"method":"ping"}"#) }
      return true
    } _: { client, server in
      #expect(await failure { _ = try await client.call("work", [:]) }?.kind == .malformed)
      #expect(server.count("reply") == 100)
    }
  }

  @Test func arbitraryBytesNeverCrash() throws {
    var random = SeededRandom(seed: 7)
    let pieces = [
      "{", "}", "[", "]", "\"id\":", "1", "null", ",", "\"method\":", "\"ping\"", "\"result\":",
      "\"error\":", "{}", "\"params\":", "\"\\u0000\"", "\"code\":", "1e99", " ",
    ]
    for _ in 0..<20_000 {
      let text = (0..<Int.random(in: 0...12, using: &random)).map { _ in
        pieces.randomElement(using: &random) ?? ""
      }.joined()
      // Parsing must terminate, with messages or an error.
      _ = try? RPCMessage.read(Array(text.utf8), limit: 1000)
    }
  }
}

/// Ends a script, and its connection.
struct ScriptEnd: Error {}
