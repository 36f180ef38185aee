import JSON

/// The objects of one kind in the API server, with their versions and watches
/// (https://kubernetes.io/docs/reference/using-api/api-concepts/).
// Confined to the scheduler's thread.
final class ObjectCollection: @unchecked Sendable {
  /// One version of an object.
  struct Version {
    let object: JSONValue
    let encoded: [UInt8]
  }

  private struct Event {
    let revision: Int
    let type: String
    let version: Version
  }

  private struct Watch {
    let selector: LabelSelector
    let responder: SimulatedHTTPTransport.Responder
  }

  /// The number of events from which a watch can resume.
  private let historyLength = oneOf(3, 100)
  private let world: World
  private var versions: [String: Version] = [:]
  private var revision = 1
  private var history: [Event] = []
  private var watches: [Watch] = []
  private var laggingClients: [SimulatedProcess] = []

  init(in world: World) { self.world = world }

  var names: [String] { versions.keys.sorted() }

  subscript(name: String) -> Version? { versions[name] }

  /// Stores an object. One that is unchanged keeps its resource version.
  @discardableResult
  func put(_ object: JSONValue, as name: String) -> Version {
    if let stored = versions[name], stored.object == object { return stored }
    let version = record(versions[name] == nil ? "ADDED" : "MODIFIED", object)
    versions[name] = version
    return version
  }

  /// Changes an object if it exists.
  func update(_ name: String, _ change: (inout JSONValue) -> Void) {
    guard var object = versions[name]?.object else { return }
    change(&object)
    put(object, as: name)
  }

  func remove(_ name: String) {
    if let last = versions.removeValue(forKey: name) { _ = record("DELETED", last.object) }
  }

  /// Keeps watches from resuming at an earlier version.
  func forgetHistory() { history = [] }

  /// Lets a client's watches fall silent, and then ends them. Returns whether it had any.
  func stallWatches(of client: SimulatedProcess, for duration: Duration) -> Bool {
    let stalled = watches.filter {
      $0.responder.isOpen && $0.responder.connection.client === client
    }
    if stalled.isEmpty { return false }
    watches.removeAll { $0.responder.connection.client === client }
    world.after(duration) { [self] in
      if .random() { forgetHistory() }
      for watch in stalled { watch.responder.send(.init()) }
    }
    return true
  }

  /// Keeps all events from a client, also after it has reconnected, as a lagging API server does.
  func withholdEvents(from client: SimulatedProcess, for duration: Duration) {
    laggingClients.append(client)
    world.after(duration) { [self] in
      laggingClients.removeAll { $0 === client }
      _ = stallWatches(of: client, for: .zero)
    }
  }

  func list(_ selector: LabelSelector) -> [UInt8] {
    let items = versions.filter { selector.matches($0.value.object) }.sorted { $0.key < $1.key }
    return Array(#"{"metadata":{"resourceVersion":"\#(revision)"},"items":["#.utf8)
      + items.map(\.value.encoded).joined(separator: ",".utf8) + "]}".utf8
  }

  func watch(
    _ selector: LabelSelector, after start: Int, for duration: Duration,
    _ responder: SimulatedHTTPTransport.Responder
  ) {
    guard isLagging(responder) || start >= (history.first.map { $0.revision - 1 } ?? revision)
    else {
      let expired: JSONValue = ["type": "ERROR", "object": ["code": 410, "message": "too old"]]
      return responder.send(.init(body: expired.encoded + "\n".utf8))
    }
    responder.send(.init(isLast: false))
    let watch = Watch(selector: selector, responder: responder)
    for event in history where event.revision > start { send(event, to: watch) }
    watches.append(watch)
    world.after(duration) { [self] in
      watches.removeAll { $0.responder.connection === responder.connection }
      responder.send(.init())
    }
  }

  private func isLagging(_ responder: SimulatedHTTPTransport.Responder) -> Bool {
    laggingClients.contains { $0 === responder.connection.client }
  }

  private func record(_ type: String, _ object: JSONValue) -> Version {
    revision += 1
    var object = object
    object[path: "metadata", "resourceVersion"] = .string(String(revision))
    let version = Version(object: object, encoded: object.encoded)
    let event = Event(revision: revision, type: type, version: version)
    history.append(event)
    if history.count > historyLength { history.removeFirst() }
    for watch in watches { send(event, to: watch) }
    return version
  }

  private func send(_ event: Event, to watch: Watch) {
    guard watch.responder.isOpen, watch.selector.matches(event.version.object),
      !isLagging(watch.responder)
    else { return }
    let line =
      Array(#"{"type":"\#(event.type)","object":"#.utf8) + event.version.encoded + "}\n".utf8
    watch.responder.send(.init(body: line, isLast: false))
  }
}

/// A label selector of the form `name`, `!name`, `name=value` or `name in (a,b)`. An empty one matches everything.
struct LabelSelector {
  private let words: [String]

  init(_ text: String) { words = text.split { "= (,)".contains($0) }.map(String.init) }

  func matches(_ object: JSONValue) -> Bool {
    guard let name = words.first else { return true }
    if name.hasPrefix("!") {
      return object[path: "metadata", "labels", String(name.dropFirst())] == nil
    }
    guard let value = object[path: "metadata", "labels", name]?.string else { return false }
    return words.count == 1 || words.dropFirst().contains(value)
  }
}

extension JSONValue {
  /// A nested member. Setting it creates the objects above it.
  subscript(path path: String...) -> JSONValue? {
    get { path.reduce(self) { $0?[$1] } }
    set { set(path[...], to: newValue) }
  }

  /// Applies a JSON merge patch (RFC 7386).
  mutating func merge(_ patch: JSONValue) {
    guard let members = patch.object?.members else { return self = patch }
    for (name, value) in members {
      var member = self[name] ?? [:]
      member.merge(value)
      self[name] = value == .null ? nil : member
    }
  }

  private mutating func set(_ path: ArraySlice<String>, to value: JSONValue?) {
    guard let name = path.first else { return }
    if path.count == 1 { return self[name] = value }
    var member = self[name] ?? [:]
    member.set(path.dropFirst(), to: value)
    self[name] = member
  }
}
