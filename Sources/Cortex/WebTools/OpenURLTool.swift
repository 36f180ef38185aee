package import Agent
import ChromeDevTools
package import JSON
import NIOHTTP1

/// The `open_url` tool, with which the model reads a URL. A matching connector (an API client for
/// GitHub, Slack or Google Drive) takes precedence. Otherwise the tool downloads the URL, and
/// renders HTML in the browser if one is available.
package struct OpenURLTool: AgentTool {
  /// Longer pages are truncated.
  private static let maximumPageBytes = 2 << 20
  /// Longer PDFs and images are rejected, because they are unusable when truncated.
  private static let maximumPDFBytes = 32 << 20
  private static let maximumImageBytes = 8 << 20

  private let connectors: [any Connector]
  private let client: any WebClient
  private let limiter: DocumentLimiter
  /// Without a browser, pages are read without running their scripts.
  private let browser: AgentBrowser?

  /// The first connector that accepts a URL opens it. Share one limiter across the process.
  package init(
    connectors: [any Connector], client: any WebClient, limiter: DocumentLimiter,
    browser: AgentBrowser?
  ) {
    self.connectors = connectors
    self.client = client
    self.limiter = limiter
    self.browser = browser
  }

  package let definition = ToolDefinition(
    name: "open_url",
    description: """
      Reads what is behind an address: a page, a PDF, an image, a text; a file, an issue or a pull request on \
      GitHub; a message or a file on Slack; a document on Google Drive. Gives its text, with the addresses that \
      it links to.
      """,
    parameters: [
      "type": "object",
      "properties": [
        "url": ["type": "string", "description": "the full URL, including any #fragment"]
      ],
      "required": ["url"],
    ], isCacheable: true)

  package func call(
    _ arguments: JSONValue, progress: @Sendable (String) -> Void
  ) async throws -> ToolResult {
    guard let link = WebLink(try ToolArguments(arguments).string("url")) else {
      throw ToolError("url must start with http:// or https://.")
    }
    do {
      return try await open(link, progress: progress)
    } catch var failure as ToolError {
      // Many errors quote untrusted file names or media types.
      failure.source = link.address.description
      throw failure
    }
  }

  private func open(
    _ link: WebLink, progress: @Sendable (String) -> Void
  ) async throws -> ToolResult {
    if let connector = connectors.first(where: { $0.canOpen(link.address) }) {
      var result = try await connector.open(link, progress: progress)
      if let pdf = result.pdf.take() {
        let document = WebResponse(status: 200, body: pdf, address: link.address)
        result.text += try await read(document: document).text
      }
      return result
    }
    progress("reading \(link.address.host)")
    let response: WebResponse
    do throws(WebError) {
      response = try await fetch(link.address, limit: Self.maximumPageBytes)
    } catch {
      // Some sites respond only to browsers.
      guard ![.refused, .cancelled].contains(error.kind),
        let page = try await browser?.text(at: link.address), let status = page.status
      else { throw Self.toolError(error, link.address) }
      return result(page.text, link.address, status)
    }
    if Self.isDocument(response) { return try await read(document: response) }
    guard let browser, ["text/html", "application/xhtml+xml"].contains(response.mediaType) else {
      return try await read(response)
    }
    if let page = try await browser.text(at: response.address) {
      return result(page.text, response.address, page.status ?? response.status)
    }
    var result = try await read(response)
    // The browser may be back soon and render the page with its scripts.
    result.isCacheable = false
    return result
  }

  private static func isDocument(_ response: WebResponse) -> Bool {
    response.body.starts(with: "%PDF-".utf8) || ToolResult.Image(response.body) != nil
  }

  private func read(document response: WebResponse) async throws -> ToolResult {
    guard response.isTruncated else {
      return try await limiter.extractions.run { try await read(whole: response) }
    }
    let isPDF = ToolResult.Image(response.body) == nil
    let limit = isPDF ? Self.maximumPDFBytes : Self.maximumImageBytes
    return try await limiter.downloads.run {
      let whole: WebResponse
      do throws(WebError) {
        whole = try await fetch(response.address, limit: limit)
      } catch {
        throw Self.toolError(error, response.address)
      }
      guard !whole.isTruncated else {
        throw ToolError("\(whole.address) cannot be read: it has more than \(limit >> 20) MB.")
      }
      return try await limiter.extractions.run { try await read(whole: whole) }
    }
  }

  private func read(whole document: WebResponse) async throws -> ToolResult {
    guard let image = ToolResult.Image(document.body) else { return try await read(document) }
    let address = document.address.description
    return ToolResult("An image from \(address) follows.", source: address, images: [image])
  }

  private func read(_ response: WebResponse) async throws -> ToolResult {
    do throws(ExtractionError) {
      let page = try await ReadablePage(response)
      let title = page.title.isEmpty ? "" : "\(page.title)\n\n"
      return result(title + page.text, response.address, response.status, page.notes)
    } catch {
      if error.kind == .cancelled { throw CancellationError() }
      throw ToolError(error.description)
    }
  }

  private func fetch(
    _ address: WebAddress, limit: Int
  ) async throws(WebError) -> WebResponse {
    try await client.send(
      WebRequest(
        .GET, address,
        headers: ["accept": "text/html,application/xhtml+xml,text/*;q=0.9,*/*;q=0.8"],
        limit: limit))
  }

  private static func toolError(_ failure: WebError, _ address: WebAddress) -> any Error {
    failure.kind == .cancelled
      ? CancellationError() : ToolError("\(address) cannot be read: \(failure)")
  }

  private func result(
    _ text: String, _ address: WebAddress, _ status: Int, _ notes: [String] = []
  ) -> ToolResult {
    let isSuccess = (200..<300).contains(status)
    let notes = (isSuccess ? [] : ["The server responded with status \(status)."]) + notes
    let preamble = notes.map { "[\($0)]\n" }.joined()
    var result = ToolResult(preamble + text, source: address.description)
    // Error responses are often transient.
    result.isCacheable = isSuccess
    return result
  }
}
