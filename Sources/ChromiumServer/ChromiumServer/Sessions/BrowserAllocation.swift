import Core
import JSON

/// The browser that a client session uses: either a whole browser, or some browser contexts
/// (incognito-like profiles) of a shared one. The main context stands in for the default context.
struct BrowserAllocation: Sendable {
  let browser: Browser
  let details: BrowserDetails
  let forwardedPorts = ForwardedPorts()
  /// The session's download directory.
  private(set) var downloads: String
  /// What the session owns in a shared browser. Nil if it has the whole browser.
  private(set) var ownership: ContextOwnership?
  /// The page that was created with the main context.
  private var page: String?

  init(browser: Browser, details: BrowserDetails, temporary: String) {
    self.browser = browser
    self.details = details
    downloads = "\(temporary)/downloads"
  }

  /// The ID of the session's main context in a shared browser.
  var context: String? { ownership?.main }

  /// Creates the session's context in a shared browser, with one blank page like a new browser.
  mutating func createMainContext() async throws {
    let control = try control()
    let context = try await control.newContext()
    ownership = ContextOwnership(main: context)
    downloads += "/\(context)"
    do {
      page = try await newPage("about:blank")
    } catch {
      await disposeOfContexts()
      throw error
    }
  }

  /// Creates another context, which ``disposeOfContexts()`` disposes of, and returns its ID.
  func newContext(_ parameters: JSONValue) async throws -> String {
    let id = try await control().newContext(parameters)
    ownership?.insert(.context(id))
    return id
  }

  /// Disposes of the session's contexts and downloads. Does nothing for a dedicated browser.
  func disposeOfContexts() async {
    guard let ownership, let control = try? control() else { return }
    for context in ownership.contexts { _ = try? await control.dispose(of: context) }
    FileTree.remove(downloads)
  }

  /// Whether a target belongs to the session.
  func has(page id: String) async -> Bool {
    guard let target = try? await control().target(id) else { return false }
    return owns(target)
  }

  /// Returns the session's open pages.
  func pages() async throws -> [BrowserControl.Target] {
    try await control().targets().filter { $0.type == "page" && owns($0) }
  }

  /// Returns the ID of the initial page, or of another one if that is closed.
  func firstPage() async throws -> String {
    // Avoid listing all targets: other clients of a shared browser can make that list long.
    if let page, await has(page: page) { return page }
    guard let page = try await pages().first else { throw BrowserError("all pages are closed") }
    return page.id
  }

  /// Opens a page and returns its target ID.
  func newPage(_ url: String) async throws -> String {
    let id = try await control().newPage(url, in: context)
    ownership?.insert(.target(id))
    return id
  }

  private func owns(_ target: BrowserControl.Target) -> Bool {
    ownership?.contains(.context(target.context ?? "")) ?? true
  }

  private func control() throws(BrowserError) -> BrowserControl {
    guard let control = browser.control else {
      throw BrowserError("the browser has ended")
    }
    return control
  }
}
