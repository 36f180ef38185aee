import StatusPage

/// The status page's main table. Each lock or semaphore is a group of rows, with one row for each
/// previous holder, current holder and waiting Pod.
struct KeyTable {
  let subject: OperatorPage.Subject
  let query: ViewQuery
  let timeline: Timeline

  func write(_ keys: [OperatorPage.Key], to html: inout HTMLWriter) {
    let name = subject == .locks ? "Locks" : "Semaphores"
    html.element("table", ["class": "keys card", "aria-label": name]) { html in
      html.tableHead([
        "Pod", "Status", "Node", "Duration", "Time left", "Last \(timeline.window.label)",
      ])
      for key in keys {
        var link: String? = query.address(ofKey: "\(key.namespace)/\(key.name)")
        // The server would reject a longer URL.
        if let length = link?.utf8.count, length > 4096 { link = nil }
        html.element("tbody", ["data-key": link]) { write(key, at: link, to: &$0) }
      }
    }
  }

  private func write(_ key: OperatorPage.Key, at link: String?, to html: inout HTMLWriter) {
    html.element("tr", ["class": "key"]) { html in
      html.element("th", ["scope": "rowgroup", "colspan": "5"]) { html in
        html.element("a", ["href": link]) { html in
          html.element("span", ["class": "quiet"], key.namespace + "/")
          html.text(key.name)
        }
        if let state = key.state {
          html.markup(" ")
          html.element(
            "b", ["class": [.running: "good", .down: "bad"][state] ?? "quiet"], state.rawValue)
        }
        for fact in facts(of: key) {
          html.markup(" ")
          html.element("small", fact)
        }
      }
      html.element("td", ["class": "time"]) { timeline.writeAxis(to: &$0) }
    }
    for problem in key.problems {
      html.element("tr") { html in
        html.element("td", ["class": "bad", "colspan": "6"]) {
          $0.text("\(problem.object): \(problem.message)", limit: .max)
        }
      }
    }
    if let usage = key.usage {
      html.element("tr", ["class": "usage"]) { html in
        html.element("td", ["colspan": "5"]) { html in
          html.element("b", HumanFormat.count(usage.inUse))
          let limit = usage.length.map { " of " + HumanFormat.count($0, "permit", "permits") }
          html.text((limit ?? " permits") + " in use")
        }
        html.element("td", ["class": "time"]) { timeline.writeUsage(usage, to: &$0) }
      }
    }
    for (pods, name) in [
      (key.previous, "previous"), (key.holders, "holding"), (key.waiting, "waiting"),
    ] {
      for pod in pods.shown {
        html.element("tr", ["class": name]) { write(pod, isDown: key.state == .down, to: &$0) }
      }
      let others = pods.total - pods.shown.count
      guard others > 0 else { continue }
      html.element("tr", ["class": "more"]) { html in
        html.element("td", ["colspan": "6"]) { html in
          html.element("a", ["href": link], "\(HumanFormat.count(others)) more \(name)")
        }
      }
    }
  }

  private func facts(of key: OperatorPage.Key) -> [String] {
    var facts: [String] = []
    if key.holders.total == 0, key.usage == nil { facts.append("free") }
    if let token = key.fencingToken { facts.append("fencing token \(token)") }
    if let witness = key.witness { facts.append("witness: \(witness)") }
    if key.waiting.total > 0 { facts.append("\(HumanFormat.count(key.waiting.total)) waiting") }
    return facts
  }

  private func write(_ pod: OperatorPage.Pod, isDown: Bool, to html: inout HTMLWriter) {
    html.element("th", ["scope": "row"], pod.name)
    html.element("td", ["class": "status"]) { html in
      switch pod.status {
      case .starting: html.text("Reserved")
      case .holding where isDown: html.text("Holding")
      case .holding: html.element("span", "Holding")
      case .waiting(let position): html.element("span", "Waiting #\(position)")
      case .ended(let ending):
        html.text(OperatorPage.Event.Kind.ended(ending).label + " ")
        if let end = pod.period?.upperBound { html.time(end, HumanFormat.ago(timeline.now - end)) }
      }
    }
    var duration = pod.period.map { HumanFormat.time($0.upperBound - $0.lowerBound) }
    // The hold ended some time after the last read that found it.
    if case .ended = pod.status { duration = duration.map { "≥ " + $0 } }
    let timeLeft = pod.timeLeft.map(HumanFormat.time)
    // A phone shows the labels instead of the column headers.
    for (label, text) in [("Node", pod.node), ("Duration", duration), ("Time left", timeLeft)] {
      html.element("td", ["data-label": label], text ?? "")
    }
    html.element("td", ["class": "time"]) { timeline.writeBar(pod.period, to: &$0) }
  }
}
