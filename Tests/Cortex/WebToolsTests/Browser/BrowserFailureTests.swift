import ChromeDevTools
import Core
import DevToolsTestSupport
import JSON
import LocalServers
import NIOPosix
import TestSupport
import Testing
import WebSocket

@testable import WebTools

/// Browsers that fail or stop responding.
@Suite struct BrowserFailureTests {
  private func withBrowser(
    _ script: @escaping @Sendable (ScriptedConnection) async throws -> Void,
    _ body: @escaping @Sendable (Browser) async throws -> Void
  ) async throws {
    try await withDeadline(.seconds(60), "the test ends") {
      try await withScriptedServer { peer in
        try await peer.acceptWebSocket()
        try await script(peer)
      } _: { port in
        try await WebToolsTests.withBrowser(
          at: BrowserEndpoint("ws://127.0.0.1:\(port)/"), configuration: testConfiguration,
          on: MultiThreadedEventLoopGroup.singleton,
          body)
      }
    }
  }

  /// A scripted browser that opens pages, and gets other replies from `answer`. Nil sends no reply.
  @Sendable private static func play(
    _ peer: ScriptedConnection, seen: Observed<[String]>,
    _ answer: @Sendable (Command) -> String?
  ) async throws {
    while let command = try await peer.readCommand() {
      seen.update { $0.append(command.method) }
      if let result = answer(command) {
        try await peer.reply(to: command, result)
        continue
      }
      switch command.method {
      case "Target.createBrowserContext":
        try await peer.reply(to: command, #"{"browserContextId":"C"}"#)
      case "Target.createTarget": try await peer.reply(to: command, #"{"targetId":"F"}"#)
      case "Target.attachToTarget": try await peer.reply(to: command, #"{"sessionId":"S"}"#)
      case "Silent.now", "Page.navigate", "Runtime.evaluate": break
      case "Target.disposeBrowserContext":
        try await peer.reply(to: command)
        try await peer.event("Target.detachedFromTarget", #"{"sessionId":"S"}"#)
      default: try await peer.reply(to: command)
      }
    }
  }

  @Test func aPageThatCannotBeOpenedLeavesNothing() async throws {
    for fault in ["Target.createTarget", "Target.attachToTarget"] {
      let seen = Observed<[String]>([])
      try await withBrowser { peer in
        try await Self.play(peer, seen: seen) { $0.method == fault ? #"{"nothing":1}"# : nil }
      } _: { browser in
        #expect(await cdpError { _ = try await browser.openPage() }?.kind == .malformed)
        _ = try await seen.first { $0.contains("Target.disposeBrowserContext") ? () : nil }
      }
    }
  }

  @Test func anUnresponsiveBrowserTimesOut() async throws {
    try await withBrowser { peer in
      while try await peer.readCommand() != nil {}
    } _: { browser in
      var options = PageOptions()
      options.timeout = .milliseconds(200)
      let strict = options
      #expect(await cdpError { _ = try await browser.openPage(strict) }?.kind == .timedOut)
    }
  }

  @Test func anEndlessNavigationIsStopped() async throws {
    let seen = Observed<[String]>([])
    try await withBrowser { peer in
      try await Self.play(peer, seen: seen) { _ in nil }
    } _: { browser in
      try await browser.withPage { page in
        let late = await cdpError {
          try await page.navigate(to: "http://a/", timeout: .milliseconds(100))
        }
        #expect(late?.kind == .timedOut)
        _ = try await seen.first { $0.contains("Page.stopLoading") ? () : nil }
        seen.update { $0 = [] }
        let cancelled = await cdpError {
          try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await page.navigate(to: "http://a/") }
            _ = try await seen.first { $0.contains("Page.navigate") ? () : nil }
            group.cancelAll()
            try await group.next()
          }
        }
        #expect(cancelled?.kind == .cancelled)
        _ = try await seen.first { $0.contains("Page.stopLoading") ? () : nil }
      }
      // Also when the task that has the page is cancelled.
      seen.update { $0 = [] }
      await withTaskGroup(of: Void.self) { group in
        group.addTask {
          try? await browser.withPage { page in _ = try await page.evaluate("1") }
        }
        _ = try? await seen.first { $0.contains("Runtime.evaluate") ? () : nil }
        group.cancelAll()
      }
      _ = try await seen.first { $0.contains("Target.disposeBrowserContext") ? () : nil }
    }
  }
}
