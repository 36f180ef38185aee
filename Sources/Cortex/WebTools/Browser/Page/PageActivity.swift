import ChromeDevTools
import JSON

/// The navigation and network state of a browser tab, derived from its DevTools events.
///
/// A loader ID identifies one load of a document, and is also the ID of the document's own request.
/// A navigation commits when its document replaces the previous one.
struct PageActivity: Sendable {
  /// The ID of the main frame.
  let frame: String
  private(set) var document = Document(loader: "", url: "about:blank")
  /// The loader IDs of recently committed documents, oldest first.
  private(set) var committed: [String] = []
  /// The number of navigations, including those within a document.
  private(set) var navigationCount = 0
  /// Recent responses for the main frame, keyed by loader ID.
  private(set) var responses = RecentEntries<Response>(limit: 16)
  /// The loader ID of a navigation that has started but not committed.
  private(set) var pendingLoader: String?
  /// The loader IDs of requests in flight, keyed by request ID.
  private(set) var requests: [String: String] = [:]
  /// The URLs of recent downloads.
  private(set) var downloads = RecentEntries<String>(limit: 16)
  private(set) var dialogCount = 0
  /// Why the page ended, or nil while it is open.
  private(set) var end: CDPError?

  struct Document: Sendable, Hashable {
    let loader: String
    var url: String
    var isLoaded = false
  }

  struct Response: Sendable, Hashable {
    let url: String
    let status: Int?
  }

  private static let maximumRequests = 10_000
  private static let maximumCommitted = 16

  init(frame: String) { self.frame = frame }

  func hasCommitted(_ loader: String) -> Bool { committed.contains(loader) }

  /// Whether the document has loaded, with its images and frames, and is not about to be replaced.
  var isReady: Bool { document.isLoaded && pendingLoader == nil }

  mutating func finish(_ error: CDPError) { end = end ?? error }

  mutating func receive(_ event: CDPEvent) {
    switch event.method {
    case "Network.requestWillBeSent": beginRequest(event)
    case "Network.responseReceived": receiveResponse(event)
    case "Network.loadingFinished", "Network.loadingFailed":
      guard let id = event["requestId"]?.string else { return }
      requests[id] = nil
      if pendingLoader == id, event.method == "Network.loadingFailed" { pendingLoader = nil }
    case "Page.frameStartedNavigating": startNavigation(event)
    case "Page.frameNavigated": commit(event)
    case "Page.navigatedWithinDocument":
      guard isMainFrame(event), let url = event["url"]?.string else { return }
      document.url = url
      navigationCount += 1
    case "Page.lifecycleEvent": recordLifecycleEvent(event)
    case "Page.frameStoppedLoading": if isMainFrame(event) { pendingLoader = nil }
    case "Page.downloadWillBegin": beginDownload(event)
    case "Page.javascriptDialogOpening": dialogCount += 1
    case "Inspector.targetCrashed": finish(CDPError(.crashed, "the page has crashed"))
    default: break
    }
  }

  private func isMainFrame(_ event: CDPEvent) -> Bool { event["frameId"]?.string == frame }

  private mutating func beginRequest(_ event: CDPEvent) {
    guard let id = event["requestId"]?.string, let loader = event["loaderId"]?.string,
      let request = event["request"]?["url"],
      // `data:` URLs can be long, and cause no network traffic.
      !request.rawBytes.starts(with: Array(#""data:"#.utf8))
    else { return }
    // These requests may never finish.
    if ["EventSource", "WebSocket", "Ping"].contains(event["type"]?.string) { return }
    if requests.count < Self.maximumRequests { requests[id] = loader }
  }

  private mutating func receiveResponse(_ event: CDPEvent) {
    guard let id = event["requestId"]?.string, id == event["loaderId"]?.string, isMainFrame(event),
      let details = event["response"]
    else { return }
    let response = Response(url: details["url"]?.string ?? "", status: details["status"]?.integer)
    responses.set(response, for: id)
  }

  private mutating func startNavigation(_ event: CDPEvent) {
    guard isMainFrame(event), let loader = event["loaderId"]?.string,
      event["navigationType"]?.string?.lowercased().contains("samedocument") != true,
      !hasCommitted(loader)
    else { return }
    pendingLoader = loader
  }

  private mutating func commit(_ event: CDPEvent) {
    guard let new = event["frame"], new["id"]?.string == frame, new["parentId"] == nil,
      let loader = new["loaderId"]?.string
    else { return }
    let previous = document.loader
    requests = requests.filter { $0.value != previous }
    let unreachable = new["unreachableUrl"]?.string
    let url = (new["url"]?.string ?? "") + (new["urlFragment"]?.string ?? "")
    // A page from the back/forward cache fires no load events.
    let isRestored = event["type"]?.string == "BackForwardCacheRestore"
    document = Document(loader: loader, url: unreachable ?? url, isLoaded: isRestored)
    committed.append(loader)
    navigationCount += 1
    if committed.count > Self.maximumCommitted { committed.removeFirst() }
    if pendingLoader == loader { pendingLoader = nil }
  }

  private mutating func recordLifecycleEvent(_ event: CDPEvent) {
    guard isMainFrame(event), event["loaderId"]?.string == document.loader else { return }
    if event["name"]?.string == "load" { document.isLoaded = true }
  }

  private mutating func beginDownload(_ event: CDPEvent) {
    guard let id = event["guid"]?.string else { return }
    downloads.set(event["url"]?.string ?? "", for: id)
  }
}

/// A small keyed collection that keeps only its newest entries.
struct RecentEntries<Entry: Sendable>: Sendable {
  private let limit: Int
  private var entries: [(key: String, entry: Entry)] = []
  /// The number of entries ever added.
  private(set) var count = 0

  init(limit: Int) { self.limit = limit }

  subscript(key: String) -> Entry? { entries.last { $0.key == key }?.entry }
  var last: Entry? { entries.last?.entry }

  mutating func set(_ entry: Entry, for key: String) {
    if let index = entries.lastIndex(where: { $0.key == key }) {
      entries[index].entry = entry
      return
    }
    entries.append((key, entry))
    count += 1
    if entries.count > limit { entries.removeFirst() }
  }
}
