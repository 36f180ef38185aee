import Crypto
import FoundationEssentials
package import NIOHTTP1
package import ServiceKit

/// The document around the content of a status page.
package enum PageLayout {
  /// Allows only the page's own inline script and style, identified by their hashes.
  package static let contentSecurityPolicy = """
    default-src 'none'; script-src '\(hash(of: PageScript.text))'; \
    style-src '\(hash(of: PageStyle.text))'; img-src data:; connect-src 'self'; \
    form-action 'self'; base-uri 'none'; frame-ancestors 'none'
    """

  /// Renders a page. It works without JavaScript, which only adds live updates.
  ///
  /// - Parameters:
  ///   - title: The title of the browser's tab.
  ///   - body: Writes a `header` with ``heading(_:replica:asOf:to:)``, a `main` and a `footer`.
  package static func document(title: String, body: (inout HTMLWriter) -> Void) -> [UInt8] {
    var html = HTMLWriter(reserving: 32_768)
    html.markup("<!doctype html>")
    html.element("html", ["lang": "en"]) { html in
      html.element("head") { html in
        html.markup(
          """
          <meta charset="utf-8"><meta name="viewport" content="width=device-width">\
          <meta name="color-scheme" content="light dark"><link rel="icon" href="data:,">
          """)
        html.element("title", title)
        html.element("style") { $0.markup(PageStyle.text) }
      }
      html.element("body") { html in
        body(&html)
        html.element("script") { $0.markup(PageScript.text) }
      }
    }
    return html.bytes
  }

  /// Writes the names of the component and its replica, and the Unix time of the page's data.
  package static func heading(
    _ component: String, replica: String, asOf seconds: Int, to html: inout HTMLWriter
  ) {
    html.element("div") { html in
      html.element("h1", component)
      html.element("p", ["class": "quiet"]) { html in
        html.text(replica.isEmpty ? "" : "\(replica) · ")
        html.element("span", ["id": "as-of"]) { html in
          html.text("as of ")
          html.time(seconds, HumanFormat.timestamp(seconds))
        }
        html.markup("<span id=\"live\" hidden> · live</span>")
      }
    }
  }

  /// Returns the response that serves a document, with its security headers.
  package static func response(_ document: [UInt8], status: HTTPResponseStatus) -> MonitorResponse {
    MonitorResponse(
      status: status, contentType: "text/html; charset=utf-8", body: document,
      headers: [
        "Content-Security-Policy": contentSecurityPolicy, "Cache-Control": "no-store",
        "X-Content-Type-Options": "nosniff", "Referrer-Policy": "no-referrer",
      ])
  }

  private static func hash(of text: StaticString) -> String {
    let digest = text.withUTF8Buffer { SHA256.hash(data: Data($0)) }
    return "sha256-" + Data(digest).base64EncodedString()
  }
}
