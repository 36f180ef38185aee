import Coordination
import StatusPage

/// The notice at the top of the status page when the store is degraded or unavailable, or a failover is
/// delayed.
struct Banner {
  var isCritical = false
  var title: String
  /// What the problem means for Pods and for the page.
  var effect: String
  /// The failing servers, or the error.
  var causes: [String]

  /// Returns `nil` if the store is healthy and the page is current.
  init?(for page: OperatorPage) {
    let held = page.subject == .locks ? "locks" : "permits"
    let failing = page.health.servers.compactMap { server in
      server.failure.map { "\(server.name): \($0)" }
    }
    let age = page.contents.map { "This page shows data from \(HumanFormat.ago($0.age))." }
    if let error = page.health.error {
      isCritical = true
      title = "The store is unavailable"
      effect = "This replica cannot grant \(held)."
      if page.subject == .locks {
        effect += " Running Pods are stopped if they cannot renew their locks in time."
      }
      if page.error != nil, let age { effect += " " + age }
      causes = failing.isEmpty ? [error] : failing
    } else if let error = page.error {
      title = age == nil ? "The store has not been read yet" : "The data is out of date"
      effect = age ?? "The \(held) appear when a read succeeds."
      causes = [error] + failing
    } else if let delayed = page.contents?.delayedFailovers, !delayed.isEmpty {
      isCritical = true
      title = "Failover is delayed"
      effect = """
        No other Pod can take over \(delayed.count == 1 ? "this lock" : "\(delayed.count) locks") \
        yet, because the holder may be cut off and still run.
        """
      causes = Array(delayed.prefix(20))
    } else if !failing.isEmpty {
      title = "The store is degraded"
      effect = """
        \(failing.count) of \(page.health.servers.count) servers \
        \(failing.count == 1 ? "is" : "are") unavailable. Pods can still acquire and renew \
        \(held), but further failures can make the store unavailable.
        """
      causes = failing
    } else {
      return nil
    }
  }

  func write(to html: inout HTMLWriter) {
    html.element("div", ["class": isCritical ? "banner critical" : "banner"]) { html in
      html.element("h2", title)
      html.element("p") { $0.text(effect, limit: .max) }
      html.element("ul") { html in
        for cause in causes { html.element("li") { $0.text(cause, limit: 1000) } }
      }
    }
  }
}
