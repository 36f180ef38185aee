import ChromeDevTools
import NIOCore
import WebSocket

/// Runs `body` with a client that is connected, and closes it after that.
func withCDPClient<Result: Sendable>(
  to url: WebSocketURL, configuration: CDPConfiguration = CDPConfiguration(),
  on group: any EventLoopGroup, _ body: (CDPClient) async throws -> Result
) async throws -> Result {
  let client = try await CDPClient.connect(to: url, configuration: configuration, on: group)
  return try await withThrowingTaskGroup(of: Void.self) { group in
    group.addTask { await client.run() }
    // Cancelling the receive loop closes the connection.
    defer { group.cancelAll() }
    return try await body(client)
  }
}

/// Runs `body` with a connected browser, then disconnects.
func withBrowser<Result: Sendable>(
  at endpoint: BrowserEndpoint, configuration: CDPConfiguration = CDPConfiguration(),
  on group: any EventLoopGroup, _ body: (Browser) async throws -> Result
) async throws -> Result {
  let browser = try await Browser.connect(to: endpoint, configuration: configuration, on: group)
  return try await withThrowingTaskGroup(of: Void.self) { group in
    group.addTask { await browser.run() }
    defer { group.cancelAll() }
    return try await body(browser)
  }
}

extension Browser {
  /// Runs `body` with a new page, and closes it after that.
  func withPage<Result: Sendable>(
    _ options: PageOptions = PageOptions(), _ body: (Page) async throws -> Result
  ) async throws -> Result {
    let page = try await openPage(options)
    do {
      let result = try await body(page)
      await page.close()
      return result
    } catch {
      await page.close()
      throw error
    }
  }
}
