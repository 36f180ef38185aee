import Core
import DevToolsTestSupport
import JSON
import LocalServers
import NIOCore
import NIOPosix
import TestSupport
import Testing
import WebSocket

@testable import ChromeDevTools

@Suite struct CDPClientTests {
  @Test func repliesAreMatchedInAnyOrder() async throws {
    try await withScriptedBrowser { peer in
      var commands: [Command] = []
      while commands.count < 20, let command = try await peer.readCommand() {
        commands.append(command)
      }
      try await peer.sendText(#"{"id":999,"result":{}}"#)
      for command in commands.reversed() {
        try await peer.reply(
          to: command, #"{"said":"\#(command.method) \#(command.session ?? "-")"}"#)
      }
      _ = try await peer.readCommand()
    } _: { client in
      try await withThrowingTaskGroup(of: Void.self) { group in
        for number in 0..<20 {
          let session = number % 2 == 0 ? nil : "S\(number)"
          group.addTask {
            let result = try await client.call("A.m\(number)", session: session)
            #expect(result["said"]?.string == "A.m\(number) \(session ?? "-")")
          }
        }
        try await group.waitForAll()
      }
    }
  }

  @Test func anErrorReplyKeepsItsCodeAndMessage() async throws {
    try await withScriptedBrowser { peer in
      while let command = try await peer.readCommand() {
        try await peer.sendText(
          #"{"id":\#(command.id),"error":{"code":-32602,"message":"Invalid parameters"}}"#)
      }
    } _: { client in
      let error = await cdpError { _ = try await client.call("Page.navigate") }
      #expect(error?.kind == .refused(code: -32602))
      #expect(error?.description == "Page.navigate: Invalid parameters")
    }
  }

  @Test func aPendingCommandEndsOnTimeoutOrCancellation() async throws {
    let arrived = Observed(0)
    try await withScriptedBrowser { peer in
      var silent: [Command] = []
      while let command = try await peer.readCommand() {
        if command.method == "Late.flush" {
          // Late replies are ignored.
          for command in silent { try await peer.reply(to: command) }
          try await peer.reply(to: command, #"{"ok":true}"#)
        } else {
          silent.append(command)
          arrived.update { $0 += 1 }
        }
      }
    } _: { client in
      let late = await cdpError {
        _ = try await client.call("Slow.one", timeout: .milliseconds(100))
      }
      #expect(late?.kind == .timedOut)
      let cancelled = await cdpError {
        try await withThrowingTaskGroup(of: Void.self) { group in
          group.addTask { _ = try await client.call("Slow.two") }
          try await arrived.first { $0 == 2 ? () : nil }
          group.cancelAll()
          try await group.next()
        }
      }
      #expect(cancelled?.kind == .cancelled)
      let first = try await client.call("Late.flush")["ok"]?.bool
      #expect(first == true)
      #expect(client.pendingCallCount == 0)
    }
  }

  @Test func pendingCommandsAreLimited() async throws {
    var configuration = testConfiguration
    configuration.maximumPendingCalls = 3
    let arrived = Observed(0)
    try await withScriptedBrowser(configuration) { peer in
      var commands: [Command] = []
      while commands.count < 3, let command = try await peer.readCommand() {
        commands.append(command)
        arrived.update { $0 += 1 }
      }
      try await peer.event("Go.on")
      guard try await peer.readText() == nil else { return }
    } _: { client in
      await withTaskGroup(of: Void.self) { group in
        for _ in 0..<3 { group.addTask { _ = try? await client.call("Slow.one") } }
        _ = try? await arrived.first { $0 == 3 ? () : nil }
        #expect(await cdpError { _ = try await client.call("One.more") }?.kind == .tooManyPending)
        group.cancelAll()
      }
    }
  }

  @Test func pendingCallsFailWithTheCloseReason() async throws {
    try await withScriptedBrowser { peer in
      for _ in 0..<3 { _ = try await peer.readCommand() }
      try await peer.sendClose(1011, "the browser has crashed")
      try await peer.waitForEnd()
    } _: { client in
      let events = client.events(of: .browser)
      await withTaskGroup(of: CDPError?.self) { group in
        for _ in 0..<3 {
          group.addTask { await cdpError { _ = try await client.call("Slow.one") } }
        }
        group.addTask { await cdpError { _ = try await events.next() } }
        for await error in group {
          #expect(error?.kind == .closed(code: 1011))
          #expect(error?.description.contains("the browser has crashed") == true)
        }
      }
      #expect(await cdpError { _ = try await client.call("A.b") }?.kind == .closed(code: 1011))
    }
  }

  @Test(arguments: ["nonsense", #"{"id":1}"#, "[1]"])
  func aMalformedMessageEndsTheConnection(_ text: String) async throws {
    try await withScriptedBrowser { peer in
      _ = try await peer.readCommand()
      try await peer.sendText(text)
      try await peer.waitForEnd()
    } _: { client in
      #expect(await cdpError { _ = try await client.call("A.b") }?.kind == .malformed)
    }
  }

  @Test func eventsAreRoutedByScope() async throws {
    try await withScriptedBrowser { peer in
      guard let command = try await peer.readCommand() else { return }
      try await peer.reply(to: command)
      for session in [nil, "S", "T"] {
        for number in 1...2 {
          try await peer.event("A.x", session: session, #"{"n":\#(number)}"#)
          try await peer.event("A.y", session: session, #"{"n":\#(number)}"#)
        }
      }
      _ = try await peer.readCommand()
    } _: { client in
      let browser = client.events(of: .browser)
      let session = client.events(of: .session("S"), ["A.y"])
      _ = try await client.call("Start.it")
      for (method, number) in [("A.x", 1), ("A.y", 1), ("A.x", 2), ("A.y", 2)] {
        let event = try await browser.next()
        #expect(event.method == method)
        #expect(event.session == nil)
        #expect(event["n"]?.integer == number)
      }
      #expect(try await session.next()["n"]?.integer == 1)
      let second = try await session.next()
      #expect(second.method == "A.y")
      #expect(second.session == "S")
      #expect(second["n"]?.integer == 2)
      #expect(session.isEmpty)
    }
  }

  @Test func commandsToATargetThatIsGoneFail() async throws {
    try await withScriptedBrowser { peer in
      let commands = [try await peer.readCommand(), try await peer.readCommand()]
      try await peer.event("Target.detachedFromTarget", #"{"sessionId":"S","targetId":"X"}"#)
      try await peer.event("Inspector.targetCrashed", session: "T")
      let other = try await peer.readCommand()
      guard let other, commands.count == 2 else { return }
      try await peer.reply(to: other)
      _ = try await peer.readCommand()
    } _: { client in
      let events = client.events(of: .session("S"))
      async let first = cdpError { _ = try await client.call("A.b", session: "S") }
      async let second = cdpError { _ = try await client.call("A.b", session: "T") }
      #expect(await first?.kind == .sessionEnded)
      #expect(await second?.kind == .crashed)
      #expect(await cdpError { _ = try await events.next() }?.kind == .sessionEnded)
      _ = try await client.call("Still.there")
    }
  }

  @Test func status429MeansBusy() async throws {
    let error = await cdpError {
      try await withScriptedServer { peer in
        _ = try await peer.readHead()
        try await peer.write("HTTP/1.1 429 Too Many Requests\r\nContent-Length: 0\r\n\r\n")
      } _: { port in
        try await withCDPClient(
          to: WebSocketURL(host: "127.0.0.1", port: port), on: MultiThreadedEventLoopGroup.singleton
        ) { _ in }
      }
    }
    #expect(error?.kind == .busy)
  }
}
