import Core

/// What a session has of a browser.
struct Lodging: Sendable {
  let browser: Browser
  let details: BrowserDetails
  /// Where files go that its pages download.
  private(set) var downloads: String
  /// The context that is its own; nil: the whole browser is.
  private(set) var context: String?
  /// The page that its own context came with.
  private var page: String?

  init(browser: Browser, details: BrowserDetails, temporary: String) {
    self.browser = browser
    self.details = details
    downloads = "\(temporary)/downloads"
  }

  /// Its own part of a browser that others use too, with a page, as a fresh browser has one.
  mutating func moveIntoContext() async throws {
    let control = try control()
    let context = try await control.newContext()
    self.context = context
    downloads += "/\(context)"
    do {
      page = try await control.newPage("about:blank", in: context)
    } catch {
      await disposeOfContext()
      throw error
    }
  }

  /// Returns when the context is gone, or its browser is.
  func disposeOfContext() async {
    guard let context, let control = try? control() else { return }
    _ = try? await control.dispose(of: context)
    FileTree.remove(downloads)
  }

  /// Whether a page, or another target, is one of its own.
  func has(page id: String) async -> Bool {
    guard let target = try? await control().target(id) else { return false }
    return context == nil || target.context == context
  }

  /// The page that it began with, or another one if that is closed.
  func firstPage() async throws -> String {
    // A list of all targets is as long as the clients of a shared browser make it.
    if let page, await has(page: page) { return page }
    let pages = try await control().targets().filter {
      $0.type == "page" && (context == nil || $0.context == context)
    }
    guard let page = pages.first else { throw BrowserFailure("there is none") }
    return page.id
  }

  /// Opens a page, and returns its id.
  func newPage(_ url: String) async throws -> String {
    try await control().newPage(url, in: context)
  }

  private func control() throws(BrowserFailure) -> BrowserControl {
    guard let control = browser.state.current.control else {
      throw BrowserFailure("the browser has ended")
    }
    return control
  }
}
