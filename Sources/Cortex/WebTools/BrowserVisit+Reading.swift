import Agent
import ChromeDevTools

/// A page as a browser shows it.
struct PageText: Sendable {
  let text: String
  /// Of HTTP; nil: it was not ready in time, or there was none.
  let status: Int?
}

extension BrowserVisit {
  /// Loads a page of its own for an address and reads it.
  ///
  /// - Returns: nil if there is no page, or no browser just now: it has to be read in another way.
  /// - Throws: `CancellationError`.
  func text(at address: WebAddress) async throws -> PageText? {
    do {
      let page = try await browser().openPage()
      let text: Result<PageText?, any Error>
      do { text = .success(try await read(address, in: page)) } catch { text = .failure(error) }
      await page.close()
      return try text.get()
    } catch {
      try Task.checkCancellation()
      return nil
    }
  }

  private func read(_ address: WebAddress, in page: Page) async throws -> PageText? {
    let navigation = try await open(address, in: page)
    guard navigation?.download == nil else { return nil }
    var options = AccessibleText.Options()
    options.maximumBytes = 100_000
    let text = try await page.accessibleText(options)
    return PageText(
      text: text.text + (text.isCut ? "\n[… there is more on the page …]" : ""),
      status: navigation?.status)
  }
}
