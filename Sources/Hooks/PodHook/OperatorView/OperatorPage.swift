import Crypto
import FoundationEssentials

/// The webhook's HTML status page, which shows the locks or semaphores in the store and the Pods
/// that hold or wait for them.
///
/// Any text can come from an untrusted Pod, so `HTMLWriter` escapes all of it.
struct OperatorPage: Sendable {
  enum Subject: Sendable {
    case locks, semaphores
  }

  /// A holder or a waiter.
  struct Pod: Sendable {
    var name: String
    /// Whether its sidecar has yet to take over the lock or permit from the webhook.
    var isStarting = false
    var node: String?
    /// Seconds since it began to hold or wait, if known.
    var age: Int?
    /// Seconds until its lease expires unless it is renewed.
    var leaseLeft: Int?
  }

  /// A list of Pods that may be truncated.
  struct Pods: Sendable {
    var shown: [Pod]
    var total: Int

    init(_ shown: [Pod] = [], of total: Int? = nil) {
      self.shown = shown
      self.total = total ?? shown.count
    }
  }

  /// How many of a semaphore's permits are in use.
  struct Usage: Sendable {
    var inUse: Int
    /// The number of permits; `nil` if it has not been set.
    var length: Int?
    /// The peak usage in each recent period, oldest first; `nil` where it is unknown.
    var history: [Int?] = []
  }

  /// One lock or semaphore.
  struct Key: Sendable {
    var namespace: String
    var name: String
    var fencingToken: UInt64?
    var usage: Usage?
    var holders: Pods
    var waiting = Pods()
  }

  /// The health of one member of the store.
  struct Server: Sendable {
    var name: String
    /// `nil` if the server is healthy.
    var error: String?
  }

  /// An entry of the "Recent events" list.
  struct Event: Sendable {
    enum Kind: Sendable {
      case admitted, waiting, refused, released
    }

    var kind: Kind
    /// Unix time in seconds.
    var time: Int
    var pod: String
    var key: String
    var reason: String?
    /// How many times the event has occurred.
    var count = 1
  }

  /// A snapshot of the store's keys.
  struct Contents: Sendable {
    /// Seconds since the snapshot was taken.
    var age: Int
    /// The keys to show, in order.
    var keys: [Key]
    /// The number of keys that match the query.
    var matching: Int
    /// The numbers of keys, holders and waiters, regardless of the query.
    var total: Int
    var holders: Int
    var waiting: Int
  }

  var component: String
  var subject: Subject
  /// The webhook Pod that serves the page. Each replica shows only its own events.
  var replica: String
  /// Unix time in seconds.
  var now: Int
  var query = ViewQuery()
  /// `nil` if the store has never been read successfully.
  var contents: Contents?
  /// Why `contents` is missing or out of date.
  var error: String?
  var servers: [Server] = []
  /// Newest first.
  var events: [Event] = []

  // MARK: - Document

  /// Renders the page. It works without JavaScript, which only adds live updates.
  func html() -> [UInt8] {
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
    html.element("title", (waiting > 0 ? "(\(HumanFormat.count(waiting))) " : "") + component)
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
          if error != nil, let age = contents?.age { html.text(", \(HumanFormat.time(age)) ago") }
        }
        html.markup("<span id=\"live\" hidden> · live</span>")
      }
    }
    if let contents {
      html.element("dl") { html in
        total(subject == .locks ? "held" : "in use", contents.holders, &html)
        total("waiting", contents.waiting, &html, isHighlighted: contents.waiting > 0)
      }
    }
  }

  private func total(
    _ name: String, _ number: Int, _ html: inout HTMLWriter, isHighlighted: Bool = false
  ) {
    html.element("div", ["class": isHighlighted ? "highlight" : nil]) { html in
      html.element("dt", name)
      html.element("dd", HumanFormat.count(number))
    }
  }

  private func serversSection(_ html: inout HTMLWriter) {
    if servers.isEmpty { return }
    html.element("section", ["aria-labelledby": "store"]) { html in
      html.markup("<h2 id=\"store\">Store</h2>")
      html.element("ul", ["class": "servers"]) { html in
        for server in servers {
          html.element("li", ["class": server.error == nil ? "healthy" : "bad"]) { html in
            html.element("span", server.name)
            html.element("span", ["class": "state"], server.error ?? "healthy")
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
      if event.count > 1 { html.text(" \(HumanFormat.count(event.count)) times") }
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

  /// Writes a `time` element that shows the UTC time of day, with the full timestamp as its
  /// tooltip.
  private func time(_ seconds: Int, _ html: inout HTMLWriter) {
    let text = WallClock.timestamp(seconds: seconds).prefix(19) + "Z"
    html.element(
      "time", ["datetime": String(text), "title": String(text)], String(text.dropFirst(11)))
  }

  // MARK: - Keys

  private func keysSection(_ html: inout HTMLWriter) {
    // Screen readers announce changes here, so the constantly changing age is in the header
    // instead.
    html.element("p", ["role": "status", "id": "error", "class": "error"]) { html in
      if let error {
        html.element("strong", contents == nil ? "The store is unavailable." : "Stale data.")
        html.text(" " + error, limit: 1000)
      }
    }
    guard let contents else { return }
    html.element("form", ["role": "search"]) { html in
      html.markup("<label for=\"filter\">Filter keys</label>")
      html.open(
        "input",
        [
          "id": "filter", "name": "filter", "type": "search", "value": query.filter ?? query.key,
          "placeholder": "part of a key", "autocomplete": "off", "spellcheck": "false",
        ])
      html.markup("<button>Filter</button>")
      if query.filter != nil || query.key != nil { html.element("a", ["href": "?"], "Show all") }
    }
    html.element("p", ["class": "quiet", "id": "count"], summary(of: contents))
    html.element("ul", ["class": "list"]) { html in
      for key in contents.keys {
        var link: String? = ViewQuery.address(ofKey: "\(key.namespace)/\(key.name)")
        // The server would reject a longer URL.
        if let length = link?.utf8.count, length > 4096 { link = nil }
        html.element("li", ["data-key": link]) { write(key, at: link, to: &$0) }
      }
    }
  }

  private func summary(of contents: Contents) -> String {
    let (one, many) = subject == .locks ? ("lock", "locks") : ("semaphore", "semaphores")
    let isAll = contents.matching == contents.total
    if contents.total == 0 {
      return subject == .locks ? "No lock is held." : "There are no semaphores."
    }
    if contents.matching == 0 {
      return "None of \(HumanFormat.count(contents.total, one, many)) matches."
    }
    var text = HumanFormat.count(contents.matching, one, many)
    if !isAll { text += " of \(HumanFormat.count(contents.total))" }
    if contents.keys.count < contents.matching {
      text += ", the first \(HumanFormat.count(contents.keys.count)) shown"
    }
    return text + ". Those with waiting Pods come first, then the oldest."
  }

  private func write(_ key: Key, at link: String?, to html: inout HTMLWriter) {
    html.element("div", ["class": "key"]) { html in
      html.element("h2") { html in
        html.element("a", ["href": link]) { html in
          html.element("span", ["class": "quiet"], key.namespace + "/")
          html.text(key.name)
        }
      }
      if let token = key.fencingToken {
        html.element("p", ["class": "quiet"], "fencing token \(token)")
      }
      if let usage = key.usage { write(usage, to: &html) }
    }
    html.element("div", ["class": "holders"]) { html in
      if key.holders.total == 0 {
        html.element("p", ["class": "quiet"], subject == .locks ? "free" : "no permit in use")
      }
      write(key.holders, as: "ul", named: "Held by", to: &html)
    }
    html.element("div", ["class": "queue"]) { html in
      if key.waiting.total > 0 {
        html.element("p", ["class": "waiting"], "\(HumanFormat.count(key.waiting.total)) waiting")
        write(key.waiting, as: "ol", named: "Waiting", to: &html)
      }
    }
  }

  private func write(
    _ pods: Pods, as list: StaticString, named name: String, to html: inout HTMLWriter
  ) {
    if pods.shown.isEmpty { return }
    html.element(list, ["aria-label": name]) { html in
      for pod in pods.shown { html.element("li") { write(pod, to: &$0) } }
    }
    let others = pods.total - pods.shown.count
    if others > 0 { html.element("p", ["class": "quiet"], "and \(HumanFormat.count(others)) more") }
  }

  private func write(_ pod: Pod, to html: inout HTMLWriter) {
    html.element("span", ["class": "name"], pod.name)
    let lease = pod.leaseLeft.map {
      $0 > 0 ? "lease \(HumanFormat.time($0)) left" : "lease expired"
    }
    let details = [
      pod.isStarting ? "starting" : nil, pod.node, pod.age.map { "for \(HumanFormat.time($0))" },
      lease,
    ].compactMap(\.self)
    html.element("span", ["class": "details"]) { html in
      for detail in details {
        html.markup(" ")
        html.element("span", detail)
      }
    }
  }

  // MARK: - Usage chart

  /// Writes the current usage and a chart of the last hour.
  private func write(_ usage: Usage, to html: inout HTMLWriter) {
    let length = usage.length ?? 0
    html.element("p") { html in
      html.element("b", HumanFormat.count(usage.inUse))
      html.text(length > 0 ? " of \(HumanFormat.count(length, "permit", "permits"))" : " permits")
    }
    let samples = usage.history.compactMap(\.self)
    guard let peak = samples.max(), samples.count > 1 else { return }
    let maximum = max(peak, length, 1)
    html.element(
      "svg",
      [
        "viewBox": "0 0 \(usage.history.count) 32", "preserveAspectRatio": "none", "role": "img",
        "aria-label": "In the last hour at most \(HumanFormat.count(peak)) in use.",
      ]
    ) { html in
      html.open("path", ["class": "used", "d": Self.area(usage.history, maximum: maximum)])
      html.markup("</path>")
      if length > 0 {
        let height = Self.height(length, maximum: maximum)
        html.open("path", ["class": "length", "d": "M0 \(height)H\(usage.history.count)"])
        html.markup("</path>")
      }
    }
  }

  /// The SVG path of the chart: one bar per sample, with gaps for unknown samples.
  private static func area(_ history: [Int?], maximum: Int) -> String {
    history.enumerated().reduce(into: "") { path, sample in
      guard let value = sample.element, value > 0 else { return }
      path += "M\(sample.offset) 32V\(height(value, maximum: maximum))h1V32z"
    }
  }

  /// The y coordinate of `value` in the 32-unit-high chart, leaving a margin for the limit line.
  private static func height(_ value: Int, maximum: Int) -> Int {
    31 - 29 * min(value, maximum) / maximum
  }

  // MARK: - Content Security Policy

  /// Allows only the page's own inline script and style, identified by their hashes.
  static let contentSecurityPolicy = """
    default-src 'none'; script-src '\(hash(of: PageScript.text))'; \
    style-src '\(hash(of: PageStyle.text))'; img-src data:; connect-src 'self'; \
    form-action 'self'; base-uri 'none'; frame-ancestors 'none'
    """

  private static func hash(of text: StaticString) -> String {
    let digest = text.withUTF8Buffer { SHA256.hash(data: Data($0)) }
    return "sha256-" + Data(digest).base64EncodedString()
  }
}
