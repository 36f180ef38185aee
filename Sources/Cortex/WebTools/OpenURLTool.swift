package import Agent
import Core
package import JSON
import NIOHTTP1

/// The `open_url` tool, with which the model reads a URL. A matching connector (an API client for
/// GitHub, Slack or Google Drive) takes precedence. Otherwise the tool downloads the URL, and
/// renders HTML in the browser if one is available.
package struct OpenURLTool: AgentTool {
  /// Longer responses are downloaded again, once the limiter has room for them.
  private static let firstDownloadBytes = 2 << 20
  /// Longer pages and texts are truncated.
  private static let maximumPageBytes = 16 << 20
  /// Longer PDFs and images are rejected, because they are unusable when truncated.
  private static let maximumPDFBytes = 32 << 20
  private static let maximumImageBytes = 8 << 20

  private let connectors: [any Connector]
  /// Those whose accounts the agent lacks. Their URLs are opened like any other.
  private let withheld: [any Connector]
  private let client: any WebClient
  private let limiter: DocumentLimiter
  /// Without a browser, pages are read without running their scripts.
  private let browser: AgentBrowser?

  /// The first connector that accepts a URL opens it. Share one limiter across the process.
  ///
  /// - Parameter hosts: The only other hosts that the model is told to read, or nil for all.
  package init(
    connectors: [any Connector], withheld: [any Connector], client: any WebClient,
    limiter: DocumentLimiter, browser: AgentBrowser?, hosts: [String]?
  ) {
    definition = Self.definition(accounts: connectors.map(\.account), hosts: hosts)
    self.withheld = withheld
    self.connectors = connectors
    self.client = client
    self.limiter = limiter
    self.browser = browser
  }

  package let definition: ToolDefinition

  private static func definition(accounts: [String], hosts: [String]?) -> ToolDefinition {
    let sources = accounts + [hosts.map { $0.joined(separator: ", ") } ?? "the public web"]
    return ToolDefinition(
      name: "open_url",
      description: """
        Reads what is behind an address, such as a page, a PDF, an image, an issue or a message, from: \
        \(sources.filter { !$0.isEmpty }.joined(separator: ", ")). Gives its text, with the addresses that it \
        links to. A long text starts at the section that the #fragment names, and says at which offset it continues.
        """,
      parameters: [
        "type": "object",
        "properties": [
          "url": ["type": "string", "description": "the full URL, including any #fragment"],
          "offset": ["type": "integer", "description": "to read on in a long text, in bytes"],
        ],
        "required": ["url"],
      ], isCacheable: true, isPaged: true)
  }

  package func target(of arguments: JSONValue) -> ToolTarget? {
    guard let address = arguments["url"]?.string.flatMap(WebLink.init)?.address else { return nil }
    if let connector = connectors.first(where: { $0.canOpen(address) }) {
      return ToolTarget(.account(connector.account), host: address.host)
    }
    var target = ToolTarget(.page, host: address.host)
    target.missingAccount = withheld.first { $0.canOpen(address) }?.account
    return target
  }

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
    let fragment = link.fragment.flatMap { $0.isEmpty ? nil : $0 }
    if let connector = connectors.first(where: { $0.canOpen(link.address) }) {
      var result = try await connector.open(link, progress: progress)
      if let pdf = result.pdf.take() {
        let document = try await read(WebResponse(status: 200, body: pdf, address: link.address))
        result.text += document.preamble + document.text
      }
      // Connectors select lines, comments and sheets themselves.
      if let fragment, LineRange(fragment: fragment) == nil {
        result.section = TextAnchor.offset(of: fragment, in: result.text)
      }
      return result
    }
    progress("reading \(link.address.host)")
    var result = try await download(link.address, fragment: fragment)
    if let fragment, result.section == nil {
      result.section = TextAnchor.offset(of: fragment, in: result.text)
      if result.section == nil, Self.isLong(result) {
        result.preamble =
          "[The section that the #fragment names was not found.]\n" + result.preamble
      }
    }
    return result
  }

  private func download(_ address: WebAddress, fragment: String?) async throws -> ToolResult {
    let response: WebResponse
    do throws(WebError) {
      response = try await fetch(address, limit: Self.firstDownloadBytes)
    } catch {
      // Some sites respond only to browsers.
      guard ![.refused, .cancelled].contains(error.kind),
        let page = try await browser?.text(at: address, fragment: fragment),
        let status = page.status
      else { throw Self.toolError(error, address) }
      return result(page.text, address, status, section: page.section)
    }
    guard let browser, Self.documentLimit(response) == nil,
      ["text/html", "application/xhtml+xml"].contains(response.mediaType)
    else { return try await read(response, fragment: fragment) }
    if let page = try await browser.text(at: response.address, fragment: fragment) {
      return result(
        page.text, response.address, page.status ?? response.status, section: page.section)
    }
    var result = try await read(response, fragment: fragment)
    // The browser may be back soon and render the page with its scripts.
    result.isCacheable = false
    return result
  }

  private static func isLong(_ result: ToolResult) -> Bool {
    result.text.utf8.count > AgentLimits().maximumResultBytes
  }

  /// Returns the size limit of a PDF or an image, and nil for anything else.
  private static func documentLimit(_ response: WebResponse) -> Int? {
    if response.body.starts(with: "%PDF-".utf8) { return maximumPDFBytes }
    return ToolResult.Image(response.body) == nil ? nil : maximumImageBytes
  }

  /// Converts a response, after downloading all of it if necessary.
  private func read(_ response: WebResponse, fragment: String? = nil) async throws -> ToolResult {
    let documentLimit = Self.documentLimit(response)
    if documentLimit == nil, !Self.isStartOfLongText(response) {
      return try await convert(response, fragment: fragment)
    }
    guard response.isTruncated else {
      return try await limiter.extractions.withPermit {
        try await convert(response, fragment: fragment)
      }
    }
    return try await limiter.downloads.withPermit {
      let whole: WebResponse
      do throws(WebError) {
        whole = try await fetch(response.address, limit: documentLimit ?? Self.maximumPageBytes)
      } catch {
        throw Self.toolError(error, response.address)
      }
      if whole.isTruncated, let limit = documentLimit {
        throw ToolError("\(whole.address) cannot be read: it has more than \(limit >> 20) MB.")
      }
      return try await limiter.extractions.withPermit {
        try await convert(whole, fragment: fragment)
      }
    }
  }

  private static func isStartOfLongText(_ response: WebResponse) -> Bool {
    if case .other = ContentKind(response) { return false }
    return response.isTruncated && response.body.count >= firstDownloadBytes
  }

  private func convert(_ response: WebResponse, fragment: String?) async throws -> ToolResult {
    if let image = ToolResult.Image(response.body) {
      let address = response.address.description
      return ToolResult("An image from \(address) follows.", source: address, images: [image])
    }
    var options = ReadablePage.Options()
    options.fragment = fragment
    do throws(ExtractionError) {
      let page = try await ReadablePage(response, options)
      var result = result(
        page.text, response.address, response.status, page.notes, section: page.section)
      if !page.title.isEmpty { result.preamble += "\(page.title)\n\n" }
      if response.isTruncated { result.text += "\n[This is not the end: the rest was not read.]" }
      return result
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
    _ text: String, _ address: WebAddress, _ status: Int, _ notes: [String] = [], section: Int?
  ) -> ToolResult {
    let isSuccess = (200..<300).contains(status)
    let notes = (isSuccess ? [] : ["The server responded with status \(status)."]) + notes
    var result = ToolResult(text, source: address.description)
    result.preamble = notes.map { "[\($0)]\n" }.joined()
    result.section = section
    // Error responses are often transient.
    result.isCacheable = isSuccess
    return result
  }
}
