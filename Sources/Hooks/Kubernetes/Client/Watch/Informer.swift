package import Core
package import JSON
package import Logging
import ServiceLifecycle
import Synchronization

/// A ``Reflector`` and its cache, which all readers of one kind share, like client-go's informer.
///
/// It keeps only what `decode` returns, and hides relists: an object that a list lacks is deleted.
///
/// ```swift
/// let nodes = Informer.nodes(client, time: time, logger: logger)
/// nodes.subscribe { if case .deleted(let node) = $0 { print(node.name) } }
/// try await nodes.run()
/// ```
package final class Informer<Object: Sendable>: Service {
  /// What subscribers learn, after the cache has changed.
  package enum Change: Sendable {
    /// An object was added, modified or listed.
    case updated(Object, old: Object?)
    /// An object was deleted, or no longer matches. The payload is its last known state.
    case deleted(Object)
    /// A list is complete.
    case listed
  }

  private struct ID: Hashable {
    let namespace: String
    let name: String
  }

  private struct Item {
    let id: ID
    let uid: String
    /// Nil if it is of no interest.
    let object: Object?
  }

  private struct State {
    /// By namespace and name.
    var objects: [String: [String: Object]] = [:]
    var uids: [ID: String] = [:]
    /// During a list, the objects that it has not shown yet.
    var unlisted: Set<ID>?
    var isSynced = false

    mutating func set(_ id: ID, to object: Object?, uid: String?) -> Object? {
      let old = objects[id.namespace]?[id.name]
      objects[id.namespace, default: [:]][id.name] = object
      if objects[id.namespace]?.isEmpty == true { objects[id.namespace] = nil }
      uids[id] = uid
      return old
    }

    /// Returns the object's deletion, unless it is unknown.
    mutating func remove(_ id: ID, last: Object? = nil) -> Change? {
      (set(id, to: nil, uid: nil).map { last ?? $0 }).map(Change.deleted)
    }
  }

  private let reflector: Reflector<Item>
  private let excluded: @Sendable (Object) -> Object
  private let state = Mutex(State())
  private let subscribers = Mutex<[@Sendable (Change) -> Void]>([])
  private let restart = WakeupSignal()
  private let listCount = Observed(0)
  private let wasForbidden = Observed(false)

  /// Creates an informer, which does nothing until ``run()``.
  ///
  /// - Parameters:
  ///   - client: Needs one connection for the watch.
  ///   - selector: The objects.
  ///   - time: The clock of the retries.
  ///   - logger: Receives failed requests, and objects that cannot be read.
  ///   - onFailure: Called after each failed list or watch request.
  ///   - excluded: Makes the payload of ``Change/deleted(_:)`` for an object that still exists, but that
  ///     `decode` now ignores.
  ///   - decode: Returns the bounded fields to keep, or nil to ignore the object. An error counts as
  ///     nil, so that one object cannot stop the watch of all others.
  package init(
    _ client: KubernetesClient, _ selector: ObjectSelector, time: any TimeSource, logger: Logger,
    onFailure: @escaping @Sendable () -> Void = {},
    excluded: @escaping @Sendable (Object) -> Object = { $0 },
    decode: @escaping @Sendable (JSONNode) throws -> Object?
  ) {
    self.excluded = excluded
    reflector = Reflector(
      client: client, selector: selector, time: time, logger: logger
    ) { [wasForbidden] error in
      wasForbidden.update { $0 = error.kind == .forbidden }
      onFailure()
    } decode: { node in
      func text(_ name: String) -> String { (try? node.field("metadata", name))?.string ?? "" }
      let id = ID(namespace: text("namespace"), name: text("name"))
      do {
        return Item(id: id, uid: text("uid"), object: try decode(node))
      } catch {
        logger.warning(
          "an object cannot be read",
          metadata: ["name": "\(id.namespace)/\(id.name)", "reason": "\(error)"])
        return Item(id: id, uid: text("uid"), object: nil)
      }
    }
  }

  /// Whether a list has ever been completed, so that a missing object means something.
  package var isSynced: Bool { state.withLock { $0.isSynced } }

  /// Whether it has no list because the API server refuses one, and not because it is unreachable.
  package var isForbidden: Bool { !isSynced && wasForbidden.current }

  /// See ``Reflector/isCurrent``.
  package var isCurrent: Bool { reflector.isCurrent }

  /// Whether the cache is being compared with a new list.
  package var isListing: Bool { state.withLock { $0.unlisted != nil } }

  /// Returns the objects of a namespace by name. Those of a kind without namespaces are the default.
  package func objects(in namespace: String = "") -> [String: Object] {
    state.withLock { $0.objects[namespace] ?? [:] }
  }

  /// The objects of all namespaces.
  package var all: [Object] { state.withLock { $0.objects.values.flatMap(\.values) } }

  /// Calls `receive` with each later change, in order. It must not block.
  package func subscribe(_ receive: @escaping @Sendable (Change) -> Void) {
    subscribers.withLock { $0.append(receive) }
  }

  /// Lists the objects again at once, whatever the backoff, and returns when a list is complete.
  ///
  /// - Throws: Only `CancellationError`.
  package func relist() async throws {
    let count = listCount.current
    restart.signal()
    try await listCount.first { $0 > count ? () : nil }
  }

  /// Keeps the cache current until graceful shutdown or cancellation.
  package func run() async throws {
    try? await cancelWhenGracefulShutdown { [self] in
      while true {
        restart.reset()
        try await withThrowingTaskGroup(of: Void.self) { group in
          group.addTask { try await self.reflector.run(self.receive) }
          group.addTask { try await self.restart.wait() }
          defer { group.cancelAll() }
          try await group.next()
        }
      }
    }
  }

  private func receive(_ event: Reflector<Item>.Change) {
    let changes = state.withLock { apply(event, to: &$0) }
    for subscriber in subscribers.withLock({ $0 }) {
      for case let change? in changes { subscriber(change) }
    }
    if case .listFinished = event { listCount.update { $0 += 1 } }
  }

  private func apply(_ event: Reflector<Item>.Change, to state: inout State) -> [Change?] {
    switch event {
    case .listStarted:
      state.unlisted = Set(state.uids.keys)
      return []
    case .listFinished:
      state.isSynced = true
      return (state.unlisted.take() ?? []).map { state.remove($0) } + [.listed]
    case .deleted(let item):
      return [state.remove(item.id, last: item.object)]
    case .upserted(let item):
      state.unlisted?.remove(item.id)
      guard let object = item.object else {
        return [state.set(item.id, to: nil, uid: nil).map { .deleted(excluded($0)) }]
      }
      // A list can show a name that was reused.
      let predecessor = state.uids[item.id] == item.uid ? nil : state.remove(item.id)
      return [predecessor, .updated(object, old: state.set(item.id, to: object, uid: item.uid))]
    }
  }
}
