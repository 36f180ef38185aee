extension OperatorPage {
  func keysSection(_ html: inout HTMLWriter) {
    // Read out when it appears; the age, which changes all the time, stands in the header.
    html.element("p", ["role": "status", "id": "fault", "class": "fault"]) { html in
      if let fault {
        html.element("strong", contents == nil ? "No answer from the store." : "Old data.")
        html.text(" " + fault, limit: 1000)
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
        var address: String? = ViewQuery.address(ofKey: "\(key.namespace)/\(key.name)")
        // One of many KiB would be refused.
        if let length = address?.utf8.count, length > 4096 { address = nil }
        html.element("li", ["data-key": address]) { write(key, at: address, to: &$0) }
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
      return "None of \(Wording.count(contents.total, one, many)) matches."
    }
    var text = Wording.count(contents.matching, one, many)
    if !isAll { text += " of \(Wording.count(contents.total))" }
    if contents.keys.count < contents.matching {
      text += ", the first \(Wording.count(contents.keys.count)) shown"
    }
    return text + ". Those with waiting Pods come first, then the oldest."
  }

  private func write(_ key: Key, at address: String?, to html: inout HTMLWriter) {
    html.element("div", ["class": "key"]) { html in
      html.element("h2") { html in
        html.element("a", ["href": address]) { html in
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
    html.element("div", ["class": "line"]) { html in
      if key.waiting.total > 0 {
        html.element("p", ["class": "waiting"], "\(Wording.count(key.waiting.total)) waiting")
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
    if others > 0 { html.element("p", ["class": "quiet"], "and \(Wording.count(others)) more") }
  }

  private func write(_ pod: Pod, to html: inout HTMLWriter) {
    html.element("span", ["class": "name"], pod.name)
    let lease = pod.leaseLeft.map { $0 > 0 ? "lease \(Wording.time($0)) left" : "lease over" }
    let facts = [
      pod.isStarting ? "starting" : nil, pod.node, pod.age.map { "for \(Wording.time($0))" }, lease,
    ].compactMap(\.self)
    html.element("span", ["class": "facts"]) { html in
      for fact in facts {
        html.markup(" ")
        html.element("span", fact)
      }
    }
  }
}
