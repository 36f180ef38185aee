/// The browser that a client session has to itself, with its downloads and forwarded ports.
struct BrowserAllocation: Sendable {
  let browser: Browser
  let details: BrowserDetails
  /// The session's download directory.
  let downloads: String
  let forwardedPorts = ForwardedPorts()

  /// Whether the browser has a target with this ID.
  func has(page id: String) async -> Bool {
    let target = try? await control().target(id)
    return target != nil
  }

  /// Returns the open pages.
  func pages() async throws -> [BrowserControl.Target] {
    try await control().targets().filter { $0.type == "page" }
  }

  /// Returns the ID of an open page.
  func firstPage() async throws -> String {
    guard let page = try await pages().first else { throw BrowserError("all pages are closed") }
    return page.id
  }

  /// Returns the server's own connection to the browser.
  func control() throws(BrowserError) -> BrowserControl {
    guard let control = browser.control else {
      throw BrowserError("the browser has ended")
    }
    return control
  }
}
