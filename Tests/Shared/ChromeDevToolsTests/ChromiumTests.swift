import ChromeDevTools
import JSON
import LocalServers
import NIOPosix
import Testing
import WebSocket

@Suite struct ChromiumTests {
  @Test func commandsAndEventsOfARealBrowser() async throws {
    try await withLocalProcesses { processes in
      let browser = try await ChromiumBrowser.start(in: processes)
      let url = try #require(WebSocketURL(browser.webSocketAddress))
      // It answers pings, or a client that is quiet would lose it.
      var configuration = CDPConfiguration()
      configuration.webSocket.keepAliveInterval = .seconds(3)
      try await withCDPClient(
        to: url, configuration: configuration, on: MultiThreadedEventLoopGroup.singleton
      ) { client in
        let version = try await client.call("Browser.getVersion")
        #expect(version["protocolVersion"]?.string == "1.3")
        let context = try await client.call("Target.createBrowserContext")
        let id = try #require(context["browserContextId"]?.string)
        let events = client.events(of: .browser, ["Target.targetCreated"])
        _ = try await client.call("Target.setDiscoverTargets", ["discover": true])
        let target = try await client.call(
          "Target.createTarget", ["url": "about:blank", "browserContextId": .string(id)])
        let targetID = try #require(target["targetId"]?.string)
        let created = try await events.first(timeout: .seconds(30)) { event in
          event["targetInfo"]?["targetId"]?.string == targetID
        }
        #expect(created["targetInfo"]?["browserContextId"]?.string == id)
        let targets = try await client.call("Target.getTargets")
        #expect(
          targets["targetInfos"]?.array?.contains { $0["targetId"]?.string == targetID } == true)
        let attached = try await client.call(
          "Target.attachToTarget", ["targetId": .string(targetID), "flatten": true])
        let session = try #require(attached["sessionId"]?.string)
        let sum = try await client.call(
          "Runtime.evaluate", ["expression": "'x'.repeat(8 << 20)", "returnByValue": true],
          session: session)
        #expect(sum["result"]?["value"]?.string?.utf8.count == 8 << 20)
        _ = try await client.call(
          "Runtime.evaluate",
          ["expression": "new Promise(r => setTimeout(r, 7000))", "awaitPromise": true],
          session: session)
        let refused = await #expect(throws: CDPError.self) {
          try await client.call("No.such")
        }
        #expect(refused?.kind == .refused(code: -32601))
        _ = try await client.call("Target.activateTarget", ["targetId": .string(targetID)])
        _ = try await client.call("Target.closeTarget", ["targetId": .string(targetID)])
        _ = try await client.call("Target.disposeBrowserContext", ["browserContextId": .string(id)])
      }
    }
  }
}
