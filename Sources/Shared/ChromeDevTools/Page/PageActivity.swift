import JSON

/// What a page does, as its events tell it.
struct PageActivity: Sendable {
  /// The main frame, whose document is the page.
  let frame: String
  private(set) var document = Document(loader: "", url: "about:blank")
  /// Loaders whose documents were committed lately, the last one last.
  private(set) var committed: [String] = []
  /// How often it has come to another place, in the same document or in another one.
  private(set) var navigationCount = 0
  /// Of main documents that were answered lately, by their loaders.
  private(set) var responses = RecentEntries<Response>(limit: 16)
  /// The loader of a document that is on its way to replace the current one.
  private(set) var pendingLoader: String?
  /// Requests that are not finished, by their numbers, with their loaders.
  private(set) var requests: [String: String] = [:]
  private(set) var downloads = RecentEntries<Download>(limit: 16)
  private(set) var dialogCount = 0
  /// Why there is no page any more.
  private(set) var end: CDPError?

  struct Document: Sendable, Hashable {
    let loader: String
    var url: String
    /// In place of the page there is one of the browser's that says what went wrong.
    var isError = false
    var isParsed = false
    var isLoaded = false
  }

  struct Response: Sendable, Hashable {
    var url = ""
    var status: Int?
    var mimeType: String?
    var redirects: [String] = []
  }

  private static let maximumRequests = 10_000
  private static let maximumRedirects = 32
  private static let maximumCommitted = 16

  init(frame: String) { self.frame = frame }

  func hasCommitted(_ loader: String) -> Bool { committed.contains(loader) }

  /// Whether the document is there to that degree and not about to be replaced.
  func isReady(_ readiness: PageReadiness) -> Bool {
    switch readiness {
    case .committed: true
    case .parsed: document.isParsed && pendingLoader == nil
    case .loaded: document.isLoaded && pendingLoader == nil
    }
  }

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
      // They may be long, and go nowhere.
      !request.rawBytes.starts(with: Array(#""data:"#.utf8))
    else { return }
    if id == loader, isMainFrame(event), let previous = event["redirectResponse"]?["url"]?.string {
      responses.change(loader, default: Response()) { response in
        if response.redirects.count < Self.maximumRedirects { response.redirects.append(previous) }
      }
    }
    // These last as long as they like.
    if ["EventSource", "WebSocket", "Ping"].contains(event["type"]?.string) { return }
    if requests.count < Self.maximumRequests { requests[id] = loader }
  }

  private mutating func receiveResponse(_ event: CDPEvent) {
    guard let id = event["requestId"]?.string, id == event["loaderId"]?.string, isMainFrame(event),
      let details = event["response"]
    else { return }
    responses.change(id, default: Response()) { response in
      response.url = details["url"]?.string ?? ""
      response.status = details["status"]?.integer
      response.mimeType = details["mimeType"]?.string
    }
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
    // It was kept as it was and does not load again.
    let isRestored = event["type"]?.string == "BackForwardCacheRestore"
    document = Document(
      loader: loader, url: unreachable ?? url, isError: unreachable != nil,
      isParsed: isRestored, isLoaded: isRestored)
    committed.append(loader)
    navigationCount += 1
    if committed.count > Self.maximumCommitted { committed.removeFirst() }
    if pendingLoader == loader { pendingLoader = nil }
  }

  private mutating func recordLifecycleEvent(_ event: CDPEvent) {
    guard isMainFrame(event), event["loaderId"]?.string == document.loader else { return }
    switch event["name"]?.string {
    case "DOMContentLoaded": document.isParsed = true
    case "load": document.isLoaded = true
    default: break
    }
  }

  private mutating func beginDownload(_ event: CDPEvent) {
    guard let id = event["guid"]?.string else { return }
    downloads.change(id, default: Download(url: "", suggestedName: "")) { download in
      download = Download(
        url: event["url"]?.string ?? "",
        suggestedName: event["suggestedFilename"]?.string ?? "")
    }
  }
}

/// The entries that were made last.
struct RecentEntries<Entry: Sendable>: Sendable {
  private let limit: Int
  private var entries: [(key: String, entry: Entry)] = []
  /// How many there have been.
  private(set) var count = 0

  init(limit: Int) { self.limit = limit }

  subscript(key: String) -> Entry? { entries.last { $0.key == key }?.entry }
  var last: Entry? { entries.last?.entry }

  mutating func change(_ key: String, default new: Entry, _ change: (inout Entry) -> Void) {
    if let index = entries.lastIndex(where: { $0.key == key }) {
      change(&entries[index].entry)
      return
    }
    var entry = new
    change(&entry)
    entries.append((key, entry))
    count += 1
    if entries.count > limit { entries.removeFirst() }
  }
}
