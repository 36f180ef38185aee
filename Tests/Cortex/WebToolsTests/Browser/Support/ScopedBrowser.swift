import ChromeDevTools
import NIOCore

@testable import WebTools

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
