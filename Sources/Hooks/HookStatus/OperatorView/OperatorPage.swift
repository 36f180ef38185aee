import Coordination
import StatusPage

/// The webhook's HTML status page, which shows the locks or semaphores in the store and the Pods
/// that hold or wait for them.
///
/// Any text can come from an untrusted Pod, so `HTMLWriter` escapes all of it.
struct OperatorPage: Sendable {
  enum Subject: Sendable {
    case locks, semaphores
  }

  /// A current or previous holder, or a waiter.
  struct Pod: Sendable {
    enum Status: Sendable {
      /// Its sidecar has yet to take over the lock or permit from the webhook.
      case starting
      case holding
      case waiting(position: Int)
      case ended(HolderHistory.Ending)
    }

    var name: String
    var status = Status.holding
    var node: String?
    /// From when it began to hold or wait until it was last seen, as Unix time in seconds.
    var period: ClosedRange<Int>?
    /// Seconds until its lock or permit expires unless it is renewed.
    var timeLeft: Int?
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
    /// Seconds since the last of these periods began.
    var stepAge = 0
  }

  /// One lock or semaphore.
  struct Key: Sendable {
    var namespace: String
    var name: String
    var fencingToken: UInt64?
    /// See ``KeyReport/witnessState``.
    var witness: String?
    var state: KeyStatus.State?
    var problems: [KeyStatus.Problem] = []
    var usage: Usage?
    var holders: Pods
    var waiting = Pods()
    /// The previous holders, oldest first.
    var previous = Pods()
  }

  /// An entry of the "Recent events" list.
  struct Event: Sendable {
    enum Kind: Sendable, Equatable {
      case admitted, waiting, acquired
      /// The value is the cause in a few words.
      case refused(String)
      case ended(HolderHistory.Ending)

      var label: String {
        switch self {
        case .admitted: "Admitted"
        case .waiting: "Queued"
        case .acquired: "Acquired"
        case .refused: "Refused"
        case .ended(.released): "Released"
        case .ended(.expired): "Expired"
        case .ended(.unknown): "Ended"
        }
      }

      /// The text of an event that has no message of its own.
      var explanation: String {
        switch self {
        case .admitted: "The webhook admitted the Pod."
        case .waiting: "The webhook admitted the Pod, which waits for its turn."
        case .acquired: "The Pod became a holder."
        case .refused: "The webhook refused the Pod."
        case .ended(.released):
          "The Pod was last seen as a holder. Then its lock or permit was released, freed by its "
            + "witness, or lost by the store."
        case .ended(.expired): "The Pod was last seen as a holder. Then its lock or permit expired."
        case .ended(.unknown):
          "The Pod was last seen as a holder. Then its lock or permit was released or expired."
        }
      }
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
    /// The periods in which this replica read the store, as Unix time in seconds.
    var observed: [ClosedRange<Int>] = []
    /// Why some keys could not be read.
    var keyErrors: [String] = []
    /// A message for each lock whose holder and witness are both silent, regardless of the query.
    var delayedFailovers: [String] = []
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
  var health = StoreHealth()
  /// Newest first.
  var events: [Event] = []

  // MARK: - Document

  func html() -> [UInt8] {
    let waiting = contents.map(\.waiting) ?? 0
    let title = (waiting > 0 ? "(\(HumanFormat.count(waiting))) " : "") + component
    return PageLayout.document(title: title) { html in
      html.element("header") { header(&$0) }
      html.element("main") { html in
        html.element("div", ["role": "status"]) { Banner(for: self)?.write(to: &$0) }
        html.element("div") { html in
          if let contents { keysSection(contents, &html) }
        }
        html.element("div", ["class": "panels"]) { html in
          eventsSection(&html)
          serversSection(&html)
        }
      }
      html.element("footer") { footer(&$0) }
    }
  }

  private func header(_ html: inout HTMLWriter) {
    PageLayout.heading(component, replica: replica, asOf: now - (contents?.age ?? 0), to: &html)
    guard let contents else { return }
    html.element("dl") { html in
      html.total(subject == .locks ? "held" : "in use", HumanFormat.count(contents.holders))
      html.total(
        "waiting", HumanFormat.count(contents.waiting), isHighlighted: contents.waiting > 0)
    }
  }

  private func serversSection(_ html: inout HTMLWriter) {
    if health.servers.isEmpty { return }
    html.element("section", ["class": "card", "aria-labelledby": "store"]) { html in
      html.markup("<h2 id=\"store\">Store</h2>")
      html.element("table", ["class": "servers"]) { html in
        html.tableHead(["Server", "Status"])
        for server in health.servers {
          html.element("tr") { html in
            html.element("th", ["scope": "row"], server.name)
            let isHealthy = server.failure == nil
            html.element(
              "td", ["class": isHealthy ? "good" : "bad", "title": server.failure],
              isHealthy ? "Healthy" : "Unavailable")
          }
        }
      }
    }
  }

  private func eventsSection(_ html: inout HTMLWriter) {
    html.element("section", ["class": "card events", "aria-labelledby": "events"]) { html in
      html.markup("<h2 id=\"events\">Recent events</h2>")
      if events.isEmpty { html.element("p", ["class": "quiet"], "This replica has seen none yet.") }
      for event in events {
        let identity = "\(event.kind.label) \(event.pod) \(event.key)"
        html.element("details", ["data-key": identity]) { write(event, to: &$0) }
      }
    }
  }

  /// Writes one line, which expands to the exact time and the full text.
  private func write(_ event: Event, to html: inout HTMLWriter) {
    var notes = [event.key]
    if case .refused(let cause) = event.kind { notes.append(cause) }
    if event.count > 1 { notes.append("\(HumanFormat.count(event.count)) times") }
    let note = notes.filter { !$0.isEmpty }.map { " · " + $0 }.joined()
    html.element("summary") { html in
      html.time(event.time, HumanFormat.ago(now - event.time))
      html.markup(" ")
      html.element("b", ["class": event.kind.label.lowercased()], event.kind.label)
      html.markup(" ")
      html.element("bdi", event.pod)
      html.element("span", ["class": "quiet"], note)
    }
    html.element("p", ["class": "quiet"]) { html in
      html.text("\(HumanFormat.timestamp(event.time)) · \(event.pod)\(note)", limit: .max)
      html.markup("<br>")
      html.text(event.reason ?? event.kind.explanation, limit: .max)
    }
  }

  private func footer(_ html: inout HTMLWriter) {
    let path = subject == .locks ? "api/v1/locks" : "api/v1/semaphores"
    html.element("a", ["href": path], "JSON")
    html.markup("<a href=\"readyz\">Readiness</a><noscript><a href=\"\">Reload</a></noscript>")
  }

  // MARK: - Keys

  private func keysSection(_ contents: Contents, _ html: inout HTMLWriter) {
    html.element("div", ["class": "controls"]) { html in
      filterForm(&html)
      html.element("p", ["class": "quiet", "id": "count"], summary(of: contents))
      html.element("nav", ["aria-label": "Period of the charts"]) { html in
        for window in Timeline.Window.allCases {
          var link = query
          link.window = window
          let isCurrent = window == query.window ? "true" : nil
          html.element("a", ["href": link.address, "aria-current": isCurrent], window.label)
        }
      }
    }
    for error in contents.keyErrors {
      html.element("p", ["class": "bad"]) { $0.text("Cannot read " + error, limit: 1000) }
    }
    if contents.keys.isEmpty { return }
    // End the axis at a recent read, so that the bars reach its end.
    let end = error == nil && contents.age <= 2 ? now - contents.age : now
    let timeline = Timeline(window: query.window, now: end, observed: contents.observed)
    KeyTable(subject: subject, query: query, timeline: timeline).write(contents.keys, to: &html)
    html.element("p", ["class": "quiet legend"]) { html in
      html.text(
        "Not observed by this replica, so bars are pale. A bar ends where its Pod was last seen, ")
      html.text("and short holds can be missing. A holder's application may not be running.")
      if contents.total > SamplingPolicy.keyLimit {
        html.text(" A store with this many keys is read only while this page is open.")
      }
    }
  }

  private func filterForm(_ html: inout HTMLWriter) {
    html.element("form", ["role": "search"]) { html in
      html.open(
        "input",
        [
          "name": "filter", "type": "search", "value": query.filter ?? query.key,
          "aria-label": "Filter keys", "placeholder": "Namespace or key", "autocomplete": "off",
          "spellcheck": "false",
        ])
      html.open("input", ["name": "window", "type": "hidden", "value": query.window.rawValue])
      html.markup("<button>Filter</button>")
      if query.filter != nil || query.key != nil {
        html.element("a", ["href": query.address(ofKey: nil)], "Show all")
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
    return text
      + (contents.matching > 1 ? ". Those that are down or have waiting Pods come first." : ".")
  }
}
