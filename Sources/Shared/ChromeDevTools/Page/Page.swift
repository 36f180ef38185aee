package import JSON
import NIOCore

/// A page (a tab) of a browser, with a session of its own.
///
/// It belongs to whoever opened it and ends with ``close()``, when it is forgotten, when its process
/// crashes, and with the connection. Dialogs are dismissed, or it would stand still.
package final class Page: Sendable {
  /// Of the target, which is also that of its main frame.
  package let targetID: String
  package let sessionID: String
  /// The browser context of its own that it lives in; nil if it shares one.
  package let contextID: String?
  package let client: CDPClient
  let monitor: PageMonitor
  private let chores: BrowserChores
  private let listener: UInt64

  init(
    target: String, session: String, context: String?, client: CDPClient, chores: BrowserChores
  ) {
    targetID = target
    sessionID = session
    contextID = context
    self.client = client
    self.chores = chores
    let monitor = PageMonitor(frame: target)
    self.monitor = monitor
    listener = client.listen(to: .session(session)) { event in
      monitor.receive(event)
      if event.method == "Page.javascriptDialogOpening" {
        // Whoever asked for another page does not want to stay.
        let isLeaving = event["type"]?.string == "beforeunload"
        chores.add(
          "Page.handleJavaScriptDialog", ["accept": .bool(isLeaving)], session: session)
      }
    } onEnd: { error in
      monitor.end(error)
    }
  }

  deinit {
    client.stopListening(listener, to: .session(sessionID))
    if monitor.activity.end?.kind != .sessionEnded { leave() }
  }

  /// Its address, with redirects and what scripts have made of it; of a page that could not be
  /// loaded, that which was asked for.
  package var url: String { monitor.activity.document.url }

  /// How many dialogs it has opened; they were dismissed.
  package var dialogCount: Int { monitor.activity.dialogCount }

  /// Sends a command to this page: for all that has no method here.
  package func call(
    _ method: String, _ params: JSONValue? = nil, timeout: Duration? = nil
  ) async throws(CDPError) -> JSONValue {
    if let end = monitor.activity.end { throw end }
    return try await client.call(method, params, session: sessionID, timeout: timeout)
  }

  /// Like ``call(_:_:timeout:)``, with a result that is read where it lies.
  package func reply(
    to method: String, _ params: JSONValue? = nil, timeout: Duration? = nil
  ) async throws(CDPError) -> JSONNode {
    if let end = monitor.activity.end { throw end }
    return try await client.reply(to: method, params, session: sessionID, timeout: timeout)
  }

  /// Its events from now on.
  package func events(
    _ methods: Set<String>? = nil, capacity: CDPSubscription.Capacity = .init()
  ) -> CDPSubscription {
    client.events(of: .session(sessionID), methods, capacity: capacity)
  }

  /// Has something done that nobody waits for.
  func add(chore method: String, _ params: JSONValue? = nil) {
    chores.add(method, params, session: sessionID)
  }

  /// Closes it, and its context with all that is in there. Waits for that a moment, unless the task
  /// is cancelled: it is done all the same.
  package func close() async {
    leave()
    let limit = NIODeadline.now() + .seconds(5)
    // Its end is what ends the wait.
    _ = try? await monitor.first(until: limit, on: client.eventLoop, "closing the page") { _ in
      Never?.none
    }
  }

  private func leave() {
    if let contextID {
      chores.add(
        "Target.disposeBrowserContext", ["browserContextId": .string(contextID)], session: nil)
    } else {
      chores.add("Target.closeTarget", ["targetId": .string(targetID)], session: nil)
    }
  }
}
