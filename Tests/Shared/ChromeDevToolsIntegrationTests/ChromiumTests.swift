import ChromeDevTools
import DevToolsTestSupport
import JSON
import LocalServers
import NIOPosix
import TestSupport
import Testing
import WebSocket

@Suite struct ChromiumTests {
  @Test func commandsAndEventsOfARealBrowser() async throws {
    try await withLocalProcesses { processes in
      let browser = try await ChromiumBrowser.start(in: processes)
      let url = try #require(WebSocketURL(browser.webSocketAddress))
      // Chromium has to respond to pings, or a quiet client would drop the connection. A busy machine
      // can delay the pong beyond a short interval.
      var configuration = testConfiguration
      if Soak.isOn { configuration.keepAliveInterval = .seconds(3) }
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
        let created = try await events.first { event in
          event["targetInfo"]?["targetId"]?.string == targetID
        }
        #expect(created["targetInfo"]?["browserContextId"]?.string == id)
        let targets = try await client.call("Target.getTargets")
        #expect(
          targets["targetInfos"]?.array?.contains { $0["targetId"]?.string == targetID } == true)
        let attached = try await client.call(
          "Target.attachToTarget", ["targetId": .string(targetID), "flatten": true])
        let session = try #require(attached["sessionId"]?.string)
        let length = Soak.size(1 << 20, soaking: 8 << 20)
        let sum = try await client.call(
          "Runtime.evaluate",
          ["expression": .string("'x'.repeat(\(length))"), "returnByValue": true],
          session: session)
        #expect(sum["result"]?["value"]?.string?.utf8.count == length)
        if Soak.isOn { try await Task.sleep(for: .seconds(7)) }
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
