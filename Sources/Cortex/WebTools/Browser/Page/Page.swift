import ChromeDevTools
import FoundationEssentials
import JSON
import NIOCore

/// A browser tab with its own DevTools session.
///
/// The page ends on ``close()``, on deallocation, on a crash, and with its connection. JavaScript
/// dialogs are dismissed automatically, because they would block it.
final class Page: Sendable {
  /// Also the ID of the main frame.
  private let targetID: String
  private let sessionID: String
  /// The page's own browser context.
  private let contextID: String
  private let client: CDPClient
  private let monitor: PageMonitor
  private let backgroundCommands: BackgroundCommands
  private let listenerID: UInt64

  init(
    target: String, session: String, context: String, client: CDPClient,
    backgroundCommands: BackgroundCommands
  ) {
    targetID = target
    sessionID = session
    contextID = context
    self.client = client
    self.backgroundCommands = backgroundCommands
    let monitor = PageMonitor(frame: target)
    self.monitor = monitor
    listenerID = client.listen(to: .session(session)) { event in
      monitor.receive(event)
      if event.method == "Page.javascriptDialogOpening" {
        // Accept "leave this page?", so that navigation continues.
        let isLeaving = event["type"]?.string == "beforeunload"
        backgroundCommands.add(
          "Page.handleJavaScriptDialog", ["accept": .bool(isLeaving)], session: session)
      }
    } onEnd: { error in
      monitor.end(error)
    }
  }

  deinit {
    client.stopListening(listenerID, to: .session(sessionID))
    if monitor.activity.end?.kind != .sessionEnded { dispose() }
  }

  /// The current URL. If loading failed, this is the requested URL.
  var url: String { monitor.activity.document.url }

  /// Whether the page has crashed, was closed, or has lost its browser.
  var hasEnded: Bool { monitor.activity.end != nil }

  /// The number of JavaScript dialogs that the page has opened.
  var dialogCount: Int { monitor.activity.dialogCount }

  /// Sends any DevTools command to this page and returns its result.
  func call(
    _ method: String, _ params: JSONValue? = nil, timeout: Duration? = nil
  ) async throws(CDPError) -> JSONValue {
    if let end = monitor.activity.end { throw end }
    return try await client.call(method, params, session: sessionID, timeout: timeout)
  }

  /// Sends a command and returns its result without copying it.
  private func reply(
    to method: String, _ params: JSONValue? = nil, timeout: Duration? = nil
  ) async throws(CDPError) -> JSONNode {
    if let end = monitor.activity.end { throw end }
    return try await client.reply(to: method, params, session: sessionID, timeout: timeout)
  }

  /// Sends a command without waiting for its reply.
  private func sendInBackground(_ method: String, _ params: JSONValue? = nil) {
    backgroundCommands.add(method, params, session: sessionID)
  }

  /// Closes the page and its context, and waits up to five seconds for that. Cancellation only ends
  /// the wait.
  func close() async {
    dispose()
    let limit = NIODeadline.now() + .seconds(5)
    // The condition never matches: the wait ends when the page does.
    _ = try? await monitor.first(until: limit, on: client.eventLoop, "closing the page") { _ in
      Never?.none
    }
  }

  private func dispose() {
    backgroundCommands.add(
      "Target.disposeBrowserContext", ["browserContextId": .string(contextID)], session: nil)
  }

  // MARK: Navigation

  /// Opens a URL. Returns when the page is ready, a download has started, or the server has
  /// responded with no content.
  ///
  /// Script redirects during loading are followed. An HTTP error status is not an error: check the
  /// result's `status`.
  ///
  /// - Throws: `navigationFailed` with Chromium's error code, or `timedOut`. After a timeout,
  ///   loading is stopped and the partial page is usable.
  @discardableResult
  func navigate(
    to url: String, timeout: Duration = .seconds(30)
  ) async throws(CDPError) -> Navigation {
    let deadline = NIODeadline.now() + TimeAmount(timeout)
    do throws(CDPError) {
      let downloads = monitor.activity.downloads.count
      let navigations = monitor.activity.navigationCount
      let reply = try await call("Page.navigate", ["url": .string(url)], timeout: timeout)
      let loader = reply["loaderId"]?.string
      if reply["isDownload"]?.bool == true {
        return try await navigation(withDownloadAfter: downloads, until: deadline, loader)
      }
      if let text = reply["errorText"]?.string, !text.isEmpty {
        return try navigation(to: url, failedWith: text, loader)
      }
      if let loader {
        try await monitor.first(until: deadline, on: client.eventLoop, "loading") { activity in
          activity.hasCommitted(loader) && activity.isReady ? () : nil
        }
      } else {
        // A loader ID identifies a document load. Without one, the navigation is within the
        // document.
        _ = try? await monitor.first(
          until: min(deadline, .now() + Self.sameDocumentTimeout), on: client.eventLoop,
          "same-document navigation"
        ) { $0.navigationCount > navigations ? () : nil }
      }
      return currentNavigation
    } catch  where error.kind == .timedOut {
      // Wait for this command, or it could stop the next navigation.
      _ = try? await call("Page.stopLoading", timeout: Self.stopTimeout)
      throw CDPError(.timedOut, "the page was not ready within \(timeout)")
    } catch  where error.kind == .cancelled {
      sendInBackground("Page.stopLoading")
      throw error
    }
  }

  private static let stopTimeout = Duration.seconds(2)
  private static let sameDocumentTimeout = TimeAmount.seconds(1)

  /// Goes back in the history. Returns nil if there is no previous page.
  @discardableResult
  func goBack(
    timeout: Duration = .seconds(30)
  ) async throws(CDPError) -> Navigation? {
    let deadline = NIODeadline.now() + TimeAmount(timeout)
    let history = try await call("Page.getNavigationHistory", timeout: timeout)
    guard let index = history["currentIndex"]?.integer, index > 0,
      let entryID = history["entries"]?.array?.dropFirst(index - 1).first?["id"]?.integer
    else { return nil }
    let navigations = monitor.activity.navigationCount
    _ = try await call(
      "Page.navigateToHistoryEntry", ["entryId": .number(String(entryID))], timeout: timeout)
    try await monitor.first(until: deadline, on: client.eventLoop, "going back") { activity in
      activity.navigationCount > navigations && activity.isReady ? () : nil
    }
    return currentNavigation
  }

  private var currentNavigation: Navigation {
    let activity = monitor.activity
    let response = activity.responses[activity.document.loader]
    return Navigation(url: activity.document.url, status: response?.status, isDownload: false)
  }

  private func navigation(
    withDownloadAfter count: Int, until deadline: NIODeadline, _ loader: String?
  ) async throws(CDPError) -> Navigation {
    let url = try await monitor.first(
      until: deadline, on: client.eventLoop, "waiting for the download"
    ) { activity in activity.downloads.count > count ? activity.downloads.last : nil }
    let response = loader.flatMap { monitor.activity.responses[$0] }
    return Navigation(url: url, status: response?.status, isDownload: true)
  }

  /// Handles a reported failure, which may just be an HTTP response without content.
  private func navigation(
    to url: String, failedWith text: String, _ loader: String?
  ) throws(CDPError) -> Navigation {
    guard let response = loader.flatMap({ monitor.activity.responses[$0] }),
      let status = response.status,
      text == "net::ERR_HTTP_RESPONSE_CODE_FAILURE" || status == 204 || status == 205
    else {
      throw CDPError(.navigationFailed(text), "cannot open \(url.redactedURL): \(text)")
    }
    return Navigation(url: response.url, status: status, isDownload: false)
  }

  /// Waits until the network is idle. Long-lived requests (event streams, WebSockets) are ignored.
  ///
  /// - Parameters:
  ///   - requests: How many requests in flight still count as idle. Allow a few for pages that
  ///     poll.
  ///   - idleTime: How long the network must stay idle.
  ///   - limit: The time limit for the whole wait.
  /// - Returns: False if the time limit was reached.
  @discardableResult
  func waitForNetworkIdle(
    requests: Int = 0, idleTime: Duration = .milliseconds(500), limit: Duration = .seconds(10)
  ) async throws(CDPError) -> Bool {
    let end = NIODeadline.now() + TimeAmount(limit)
    while true {
      guard try await waitUntil(by: end, { $0.requests.count <= requests }) else { return false }
      let idleEnd = NIODeadline.now() + TimeAmount(idleTime)
      guard idleEnd <= end else {
        _ = try await waitUntil(by: end) { _ in false }
        return false
      }
      if try await !waitUntil(by: idleEnd, { $0.requests.count > requests }) { return true }
    }
  }

  /// Returns whether the condition became true before the deadline.
  private func waitUntil(
    by deadline: NIODeadline, _ condition: @escaping @Sendable (PageActivity) -> Bool
  ) async throws(CDPError) -> Bool {
    do throws(CDPError) {
      try await monitor.first(until: deadline, on: client.eventLoop, "waiting for requests") {
        condition($0) ? () : nil
      }
      return true
    } catch  where error.kind == .timedOut {
      return false
    }
  }

  // MARK: Content

  private static let maximumNodes = 200_000
  private static let maximumFrames = 20

  /// Renders the page as text, including its same-site frames.
  func accessibleText(
    _ options: AccessibleText.Options = .init(), timeout: Duration = .seconds(30)
  ) async throws(CDPError) -> AccessibleText {
    let deadline = ContinuousClock.now + timeout
    let tree = AccessibilityTree(
      try await reply(to: "Accessibility.getFullAXTree", timeout: timeout),
      limit: Self.maximumNodes)
    var frames: [Int: AccessibilityTree] = [:]
    if tree.nodes.values.contains(where: { $0.role.hasPrefix("Iframe") }) {
      frames = try await frameTrees(until: deadline)
    }
    var writer = AccessibleTextWriter(options, url: url, frames: frames)
    return writer.write(tree)
  }

  /// Returns the frames' trees, keyed by containing element. Frames that disappear are skipped.
  private func frameTrees(
    until deadline: ContinuousClock.Instant
  ) async throws(CDPError) -> [Int: AccessibilityTree] {
    func remaining() -> Duration { max(.zero, ContinuousClock.now.duration(to: deadline)) }
    let reply = try await call("Page.getFrameTree", timeout: remaining())
    var unvisited = (reply["frameTree"]?["childFrames"]?.array ?? [])[...]
    var frames: [Int: AccessibilityTree] = [:]
    var count = 0
    while let frame = unvisited.popFirst(), count < Self.maximumFrames {
      unvisited.append(contentsOf: frame["childFrames"]?.array ?? [])
      guard let id = frame["frame"]?["id"] else { continue }
      count += 1
      do throws(CDPError) {
        let owner = try await call("DOM.getFrameOwner", ["frameId": id], timeout: remaining())
        guard let element = owner["backendNodeId"]?.integer else { continue }
        frames[element] = AccessibilityTree(
          try await self.reply(
            to: "Accessibility.getFullAXTree", ["frameId": id], timeout: remaining()),
          limit: Self.maximumNodes)
      } catch {
        guard case .refused = error.kind else { throw error }
      }
    }
    return frames
  }

  /// Captures the visible part of the page as a JPEG file.
  func screenshot(timeout: Duration = .seconds(30)) async throws(CDPError) -> [UInt8] {
    let params: JSONValue = ["captureBeyondViewport": false, "format": "jpeg", "quality": 80]
    let reply = try await reply(to: "Page.captureScreenshot", params, timeout: timeout)
    guard let text = reply["data"]?.string, let data = Data(base64Encoded: text) else {
      throw CDPError(.malformed, "Page.captureScreenshot: the result has no data")
    }
    return Array(data)
  }

  // MARK: Input

  /// Clicks the center of an element with mouse events.
  ///
  /// - Parameter elementID: The element's ID in the ``AccessibleText``.
  func click(_ elementID: Int, timeout: Duration = .seconds(10)) async throws(CDPError) {
    let element: JSONValue = ["backendNodeId": .number(String(elementID))]
    // Both commands fail for an element without a layout box.
    _ = try await call("DOM.scrollIntoViewIfNeeded", element, timeout: timeout)
    let quads = try await call("DOM.getContentQuads", element, timeout: timeout)
    guard let quad = quads["quads"]?.array?.first?.array, quad.count == 8 else {
      throw CDPError(.malformed, "element \(elementID) is not visible")
    }
    let numbers = quad.compactMap(\.double)
    let x = stride(from: 0, to: numbers.count, by: 2).reduce(0) { $0 + numbers[$1] } / 4
    let y = stride(from: 1, to: numbers.count, by: 2).reduce(0) { $0 + numbers[$1] } / 4
    for type in ["mouseMoved", "mousePressed", "mouseReleased"] {
      _ = try await call(
        "Input.dispatchMouseEvent",
        [
          "type": .string(type), "x": .number("\(x)"), "y": .number("\(y)"),
          "button": .string(type == "mouseMoved" ? "none" : "left"),
          "clickCount": type == "mouseMoved" ? 0 : 1,
        ], timeout: timeout)
    }
  }

  /// Replaces the text of an input field, or selects the option with that label or value.
  ///
  /// - Parameter elementID: The element's ID in the ``AccessibleText``.
  func fill(
    _ elementID: Int, with text: String, timeout: Duration = .seconds(10)
  ) async throws(CDPError) {
    let element: JSONValue = ["backendNodeId": .number(String(elementID))]
    let resolved = try await call("DOM.resolveNode", element, timeout: timeout)
    guard let object = resolved["object"]?["objectId"] else {
      throw CDPError(.malformed, "there is no element \(elementID)")
    }
    defer { sendInBackground("Runtime.releaseObject", ["objectId": object]) }
    let outcome = try await call(
      "Runtime.callFunctionOn",
      [
        "objectId": object, "functionDeclaration": .string(Self.selectScript),
        "returnByValue": true,
        "arguments": [["value": .string(text)]], "userGesture": true,
      ], timeout: timeout)
    switch outcome["result"]?["value"]?.string {
    case "chosen": return
    case "selected": break
    default: throw CDPError(.scriptFailed, "element \(elementID) does not accept this text")
    }
    _ = try await call("Input.insertText", ["text": .string(text)], timeout: timeout)
  }

  /// A script that selects an option, or selects a field's content so that typing replaces it.
  private static let selectScript = """
    function (text) {
      if (this instanceof HTMLSelectElement) {
        const option = [...this.options].find(o => o.label.trim() === text || o.value === text);
        if (!option) return "none";
        option.selected = true;
        this.dispatchEvent(new Event("input", { bubbles: true }));
        this.dispatchEvent(new Event("change", { bubbles: true }));
        return "chosen";
      }
      if (this.disabled || this.readOnly) return "none";
      this.focus();
      if (typeof this.select === "function") this.select();
      else if (this.isContentEditable) getSelection().selectAllChildren(this);
      else return "none";
      if (text !== "") return "selected";
      document.execCommand("delete");
      return "chosen";
    }
    """
}

extension JSONValue {
  fileprivate var double: Double? {
    if case .number(let text) = self { Double(text) } else { nil }
  }
}

extension String {
  /// The URL without its query and fragment, which may hold secrets, cut to 200 characters.
  fileprivate var redactedURL: String {
    String(prefix { $0 != "?" && $0 != "#" }.prefix(200))
  }
}
