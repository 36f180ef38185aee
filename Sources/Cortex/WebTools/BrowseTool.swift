package import Agent
import ChromeDevTools
package import JSON
import Synchronization

/// The `browse` tool, with which the model drives one browser page that stays open between calls.
package final class BrowseTool: AgentTool {
  private enum Action: String, CaseIterable {
    case open, read, back, click, fill, screenshot
  }

  private let browser: AgentBrowser
  private let page = Mutex<Page?>(nil)

  package init(_ browser: AgentBrowser) { self.browser = browser }

  package let definition = ToolDefinition(
    name: "browse",
    description: """
      Uses one page of a real browser, which stays open between calls. open loads an address; read gives the \
      page as text, where all that can be clicked or filled in has a number like #12; click, fill and back \
      act and give the page as it is then; screenshot shows it as an image. To only read an address, \
      open_url is faster.
      """,
    parameters: [
      "type": "object",
      "properties": [
        "action": ["type": "string", "enum": .array(Action.allCases.map { .string($0.rawValue) })],
        "url": ["type": "string", "description": "for open"],
        "number": ["type": "integer", "description": "for click and fill: of the element"],
        "text": ["type": "string", "description": "for fill"],
      ],
      "required": ["action"],
    ], isSequential: true)

  package func target(of arguments: JSONValue) -> ToolTarget? {
    let host = page.withLock { $0 }.flatMap { WebAddress($0.url)?.host } ?? ""
    switch arguments["action"]?.string.flatMap(Action.init) {
    case .open:
      let address = arguments["url"]?.string.flatMap { WebAddress($0) }
      return address.map { ToolTarget(.page, host: $0.host) }
    case .click, .back, .fill: return ToolTarget(.page, host: host)
    case .read, .screenshot, nil: return nil
    }
  }

  package func call(
    _ arguments: JSONValue, progress: @Sendable (String) -> Void
  ) async throws -> ToolResult {
    let arguments = ToolArguments(arguments)
    let name = try arguments.string("action")
    guard let action = Action(rawValue: name) else {
      let allowed = Action.allCases.map(\.rawValue).joined(separator: ", ")
      throw ToolError("Unknown action \"\(name)\". Valid actions: \(allowed).")
    }
    do {
      return try await act(action, arguments, progress)
    } catch let error as CDPError {
      page.withLock { if $0?.hasEnded == true { $0 = nil } }
      throw ToolError(error)
    }
  }

  private func act(
    _ action: Action, _ arguments: ToolArguments, _ progress: @Sendable (String) -> Void
  ) async throws -> ToolResult {
    if action == .open {
      let text = try arguments.string("url")
      guard let address = WebAddress(text) else {
        throw ToolError("url must start with http:// or https://.")
      }
      progress("opening \(address.host)")
      let page = try await openPage()
      guard try await browser.open(address, in: page)?.isDownload != true else {
        throw ToolError("This is a download: use open_url.")
      }
      return try await read(page)
    }
    guard let page = page.withLock({ $0 }) else {
      throw ToolError("No page is open: begin with the action open.")
    }
    switch action {
    case .open, .read: break
    case .back:
      guard try await page.goBack() != nil else { throw ToolError("There is no previous page.") }
    case .click:
      try await page.click(try number(arguments))
      try await settle(page)
    case .fill:
      try await page.fill(try number(arguments), with: arguments.optionalString("text") ?? "")
      try await settle(page)
    case .screenshot:
      let image = try await page.screenshot()
      return ToolResult(
        "A screenshot of \(page.url) follows.", source: page.url,
        images: [.init(mediaType: "image/jpeg", bytes: image)])
    }
    return try await read(page)
  }

  private func number(_ arguments: ToolArguments) throws(ToolError) -> Int {
    guard let number = try arguments.integer("number", in: 0...Int(Int32.max)) else {
      throw ToolError("number is missing: take it from the page text, such as #12.")
    }
    return number
  }

  private func openPage() async throws -> Page {
    if let page = page.withLock({ $0 }), !page.hasEnded { return page }
    let new = try await browser.browser().openPage()
    page.withLock { $0 = new }
    return new
  }

  /// Waits briefly for the network requests that an action started.
  private func settle(_ page: Page) async throws {
    try await page.waitForNetworkIdle(limit: .seconds(5))
  }

  private func read(_ page: Page) async throws -> ToolResult {
    let options = AccessibleText.Options(maximumBytes: 40_000, includesElementIDs: true)
    let text = try await page.accessibleText(options)
    let end = text.isTruncated ? "\n[… there is more on the page: open_url reads all of it …]" : ""
    return ToolResult(text.text + end, source: page.url)
  }
}
