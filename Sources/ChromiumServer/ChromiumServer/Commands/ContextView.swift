/// What one connection to a shared browser may see: its client's browser contexts (incognito-like
/// profiles) and the targets (pages and workers) in them. Learned from the browser's messages.
///
/// A session here is a DevTools session: an attachment to one target. "Foreign" means owned by
/// another client. Used on the connection's event loop.
final class ContextView {
  let replies = PendingReplies()
  let pausingConnections: PausingConnections
  private let ownership: ContextOwnership
  /// For each own target, the `targetCreated` events passed on minus its `targetDestroyed` events.
  /// The browser sends both to every session that discovers targets. A session that stops
  /// discovering gets no `targetDestroyed`, so its counts stay until the connection ends.
  private var announcements: [String: Int] = [:]
  /// Sessions of other clients' targets that the browser has reported on this connection.
  private var foreignSessions: Set<String> = []
  /// Sessions that are attached to the browser itself.
  private var browserSessions: Set<String> = []

  init(_ ownership: ContextOwnership, pausingConnections: PausingConnections = PausingConnections())
  {
    self.ownership = ownership
    self.pausingConnections = pausingConnections
  }

  deinit { pausingConnections.set(nil, for: ObjectIdentifier(self)) }

  /// Records whether this connection pauses new pages.
  func setPausesNewPages(_ pauses: Bool) {
    pausingConnections.set(pauses ? ownership : nil, for: ObjectIdentifier(self))
  }

  /// The context that stands in for the browser's default context.
  var main: String { ownership.main }

  /// Whether the client holds so many objects that it must be disconnected.
  var isTooLarge: Bool {
    ownership.count + announcements.count + foreignSessions.count + browserSessions.count > 100_000
  }

  // MARK: Contexts and windows

  func owns(context: String) -> Bool { ownership.contains(.context(context)) }
  func add(context: String) { ownership.insert(.context(context)) }
  func remove(context: String) { ownership.remove(.context(context)) }
  func owns(window: Int) -> Bool { ownership.contains(.window(window)) }
  func add(window: Int) { ownership.insert(.window(window)) }

  // MARK: Targets

  func owns(target: String) -> Bool { ownership.contains(.target(target)) }
  func add(target: String) { ownership.insert(.target(target)) }

  /// Records the owner of a target, and returns whether it is this client.
  func recordOwner(target: String, context: String?) -> Bool {
    if let context, owns(context: context) { add(target: target) }
    return owns(target: target)
  }

  func announce(target: String) { announcements[target, default: 0] += 1 }
  func isAnnounced(target: String) -> Bool { announcements[target] != nil }

  /// Records one report of a target's end.
  func remove(target: String) {
    ownership.remove(.target(target))
    announcements[target] = announcements[target].flatMap { $0 > 1 ? $0 - 1 : nil }
  }

  // MARK: Sessions

  func isForeign(session: String) -> Bool { foreignSessions.contains(session) }
  func addForeign(session: String) { foreignSessions.insert(session) }
  func remove(session: String) { foreignSessions.remove(session) }
  func isBrowserTarget(session: String) -> Bool { browserSessions.contains(session) }
  func add(browserSession: String) { browserSessions.insert(browserSession) }
}
