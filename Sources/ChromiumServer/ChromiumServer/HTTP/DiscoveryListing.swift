import Core
import JSON

/// Renders the `/json` responses in Chromium's format, with URLs that point to this server.
struct DiscoveryListing {
  struct Page {
    let id: String
    var title = ""
    var url = "about:blank"
  }

  let address: PublicAddress
  /// The token from the request's query. It is repeated in URLs, because the client needs it again.
  let token: String?
  /// The `session` query parameter. Repeated for the same reason, and for load balancers to hash.
  var sessionName: String?

  func version(_ version: BrowserVersion, browser id: String) -> [UInt8] {
    var writer = JSONWriter()
    writer.object { writer in
      writer.field("Browser", version.product)
      writer.field("Protocol-Version", version.protocolVersion)
      writer.field("User-Agent", version.userAgent)
      writer.field("V8-Version", version.jsVersion)
      writer.field("WebKit-Version", "537.36 (\(version.revision))")
      writer.field("webSocketDebuggerUrl", address.webSocket(path("browser", id)))
    }
    return writer.bytes
  }

  func pages(_ pages: [Page], revision: String) -> [UInt8] {
    var writer = JSONWriter()
    writer.beginArray()
    for page in pages { writer.raw(self.page(page, revision: revision)) }
    writer.endArray()
    return writer.bytes
  }

  func page(_ page: Page, revision: String) -> [UInt8] {
    let webSocket = address.webSocket(path("page", page.id))
    let scheme = address.isSecure ? "wss" : "ws"
    let rest = webSocket.dropFirst(scheme.count + "://".count)
    var writer = JSONWriter()
    writer.object { writer in
      writer.field("description", "")
      writer.field(
        "devtoolsFrontendUrl",
        "https://chrome-devtools-frontend.appspot.com/serve_rev/\(revision)/inspector.html"
          + "?\(scheme)=\(PercentEncoding.encode(String(rest), keepsSlash: true))")
      writer.field("id", page.id)
      writer.field("title", page.title)
      writer.field("type", "page")
      writer.field("url", page.url)
      writer.field("webSocketDebuggerUrl", webSocket)
    }
    return writer.bytes
  }

  private func path(_ kind: String, _ id: String) -> String {
    var query: [String] = []
    if let token { query.append("token=\(PercentEncoding.encode(token))") }
    if let sessionName { query.append("session=\(PercentEncoding.encode(sessionName))") }
    return "/devtools/\(kind)/\(id)" + (query.isEmpty ? "" : "?" + query.joined(separator: "&"))
  }
}
