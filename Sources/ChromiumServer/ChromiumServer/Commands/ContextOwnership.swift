import Synchronization

/// The browser contexts (incognito-like profiles), targets (pages and workers) and windows that
/// belong to one client session when clients share a browser (`--isolation context`).
///
/// All connections of the session share it, so it survives a reconnect.
final class ContextOwnership: Sendable {
  enum Item: Hashable, Sendable {
    case context(String)
    case target(String)
    case window(Int)
  }

  /// The context that stands in for the browser's default context.
  let main: String
  private let items: Mutex<Set<Item>>

  init(main: String) {
    self.main = main
    items = Mutex([.context(main)])
  }

  var count: Int { items.withLock { $0.count } }

  var contexts: [String] {
    items.withLock { items in
      items.compactMap { item -> String? in
        guard case .context(let id) = item else { return nil }
        return id
      }
    }
  }

  func contains(_ item: Item) -> Bool { items.withLock { $0.contains(item) } }
  func insert(_ item: Item) { items.withLock { _ = $0.insert(item) } }
  func remove(_ item: Item) { items.withLock { _ = $0.remove(item) } }
}
