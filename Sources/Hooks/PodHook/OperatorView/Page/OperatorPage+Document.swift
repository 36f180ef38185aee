import ServiceKit

extension OperatorPage {
  /// The whole page. It works without its script, which only keeps it up to date.
  package func html() -> [UInt8] {
    var html = HTMLWriter(reserving: 32_768)
    html.markup("<!doctype html>")
    html.element("html", ["lang": "en"]) { html in
      html.element("head") { head(&$0) }
      html.element("body") { html in
        html.element("header") { header(&$0) }
        html.element("main") { html in
          html.element("div", ["class": "keys"]) { keysSection(&$0) }
          html.element("div", ["class": "aside"]) { html in
            serversSection(&html)
            eventsSection(&html)
          }
        }
        html.element("footer") { footer(&$0) }
        html.element("script") { $0.markup(PageScript.text) }
      }
    }
    return html.bytes
  }

  private func head(_ html: inout HTMLWriter) {
    html.markup(
      """
      <meta charset="utf-8"><meta name="viewport" content="width=device-width">\
      <meta name="color-scheme" content="light dark"><link rel="icon" href="data:,">
      """)
    let waiting = contents.map(\.waiting) ?? 0
    html.element("title", (waiting > 0 ? "(\(Wording.count(waiting))) " : "") + component)
    html.element("style") { $0.markup(PageStyle.text) }
  }

  private func header(_ html: inout HTMLWriter) {
    html.element("div") { html in
      html.element("h1", component)
      html.element("p", ["class": "quiet"]) { html in
        html.text(replica.isEmpty ? "" : "\(replica) · ")
        html.element("span", ["id": "as-of"]) { html in
          html.text("as of ")
          time(now - (contents?.age ?? 0), &html)
          if fault != nil, let age = contents?.age { html.text(", \(Wording.time(age)) ago") }
        }
        html.markup("<span id=\"live\" hidden> · live</span>")
      }
    }
    if let contents {
      html.element("dl") { html in
        total(subject == .locks ? "held" : "in use", contents.holders, &html)
        total("waiting", contents.waiting, &html, isLoud: contents.waiting > 0)
      }
    }
  }

  private func total(
    _ name: String, _ number: Int, _ html: inout HTMLWriter, isLoud: Bool = false
  ) {
    html.element("div", ["class": isLoud ? "loud" : nil]) { html in
      html.element("dt", name)
      html.element("dd", Wording.count(number))
    }
  }

  private func serversSection(_ html: inout HTMLWriter) {
    if servers.isEmpty { return }
    html.element("section", ["aria-labelledby": "store"]) { html in
      html.markup("<h2 id=\"store\">Store</h2>")
      html.element("ul", ["class": "servers"]) { html in
        for server in servers {
          html.element("li", ["class": server.fault == nil ? "well" : "bad"]) { html in
            html.element("span", server.name)
            html.element("span", ["class": "state"], server.fault ?? "answers")
          }
        }
      }
    }
  }

  private func eventsSection(_ html: inout HTMLWriter) {
    html.element("section", ["aria-labelledby": "events"]) { html in
      html.markup("<h2 id=\"events\">Recent events</h2>")
      if events.isEmpty {
        html.element("p", ["class": "quiet"], "None yet in this replica.")
        return
      }
      html.element("ol", ["class": "events"]) { html in
        for event in events { html.element("li") { write(event, to: &$0) } }
      }
    }
  }

  private func write(_ event: Event, to html: inout HTMLWriter) {
    let (name, label) =
      switch event.kind {
      case .admitted: ("admitted", "admitted")
      case .waiting: ("waits", "waiting")
      case .refused: ("refused", "refused")
      case .released: ("released", "released")
      }
    html.element("p") { html in
      time(event.time, &html)
      html.markup(" ")
      html.element("b", ["class": label], name)
      html.markup(" ")
      html.element("span", ["class": "name"], event.pod)
      if event.count > 1 { html.text(" \(Wording.count(event.count)) times") }
      if !event.key.isEmpty {
        html.markup(" <span class=\"quiet\">")
        html.text(event.key)
        html.markup("</span>")
      }
    }
    if let reason = event.reason { html.element("p", ["class": "quiet"], reason) }
  }

  private func footer(_ html: inout HTMLWriter) {
    let path = subject == .locks ? "api/v1/locks" : "api/v1/semaphores"
    html.element("a", ["href": path], "JSON")
    html.markup("<a href=\"readyz\">Readiness</a><noscript><a href=\"\">Reload</a></noscript>")
  }

  /// The time of day in UTC, and the whole of it for machines and on hover.
  func time(_ seconds: Int, _ html: inout HTMLWriter) {
    let text = LogTimestamp.text(seconds: seconds, milliseconds: 0).prefix(19) + "Z"
    html.element(
      "time", ["datetime": String(text), "title": String(text)], String(text.dropFirst(11)))
  }
}
