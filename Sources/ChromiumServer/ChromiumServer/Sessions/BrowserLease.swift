import Core
import JSON

/// What a session has of a browser.
struct BrowserLease: Sendable {
  let browser: Browser
  let details: BrowserDetails
  /// Where files go that its pages download.
  private(set) var downloads: String
  /// Its part of a shared browser; nil if it has the whole browser.
  private(set) var ownership: ContextOwnership?
  /// The page that its own context came with.
  private var page: String?

  init(browser: Browser, details: BrowserDetails, temporary: String) {
    self.browser = browser
    self.details = details
    downloads = "\(temporary)/downloads"
  }

  /// Its main context in a shared browser.
  var context: String? { ownership?.main }

  /// Its own part of a browser that others use too, with a page, as a fresh browser has one.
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

  /// Returns when its contexts are gone, or its browser is.
  func disposeOfContexts() async {
    guard let ownership, let control = try? control() else { return }
    for context in ownership.contexts { _ = try? await control.dispose(of: context) }
    FileTree.remove(downloads)
  }

  /// Whether a page, or another target, is one of its own.
  func has(page id: String) async -> Bool {
    guard let target = try? await control().target(id) else { return false }
    return owns(target)
  }

  /// Returns its open pages.
  func pages() async throws -> [BrowserControl.Target] {
    try await control().targets().filter { $0.type == "page" && owns($0) }
  }

  /// The page that it began with, or another one if that is closed.
  func firstPage() async throws -> String {
    // A list of all targets is as long as the clients of a shared browser make it.
    if let page, await has(page: page) { return page }
    guard let page = try await pages().first else { throw BrowserError("all pages are closed") }
    return page.id
  }

  /// Opens a page, and returns its id.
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
