package import Core
package import JSON
package import Logging
import NIOCore

/// Lists and then watches the objects that match a selector, like client-go's reflector.
///
/// A watch that ends resumes from the last resource version. If the server rejects that version,
/// the objects are listed again. A watch that ends within a second without an event counts as a
/// failure, and failures are retried with backoff. ``Informer`` adds a cache.
package struct Reflector<Object: Sendable>: Sendable {
  /// An update to the set of matching objects.
  package enum Change: Sendable {
    /// A full list starts. Known objects that do not appear before it finishes have been deleted.
    case listStarted
    case listFinished
    /// An object was added, modified or listed.
    case upserted(Object)
    /// An object was deleted or no longer matches the selector. The payload is its last state.
    case deleted(Object)
  }

  private let client: KubernetesClient
  private let selector: ObjectSelector
  private let time: any TimeSource
  private let logger: Logger
  private let onFailure: @Sendable (KubernetesError) -> Void
  private let decode: @Sendable (JSONNode) throws(KubernetesError) -> Object
  private let isWatching = Observed(false)

  /// Whether it would report a change now. It is false during a list, and from a failure until a watch is open.
  package var isCurrent: Bool { isWatching.current }

  /// The server-side timeout of a watch request, which bounds how long a dead connection goes
  /// unnoticed.
  private static var watchSeconds: ClosedRange<Int> { 20...25 }
  /// If the resource version of a list this recent has expired, that counts as a failure.
  private static var freshListAge: Duration { .seconds(5) }
  /// The values of client-go's reflector, so that a recovering API server is not overloaded.
  private static var backoff: Backoff {
    Backoff(.milliseconds(800) ... .seconds(30), jitter: 1...2)
  }
  private static var backoffResetInterval: Duration { .seconds(120) }

  /// Creates a reflector, which does nothing until ``run(_:)``. It calls `onFailure` after each failed request.
  package init(
    client: KubernetesClient, selector: ObjectSelector, time: any TimeSource, logger: Logger,
    onFailure: @escaping @Sendable (KubernetesError) -> Void = { _ in },
    decode: @escaping @Sendable (JSONNode) throws(KubernetesError) -> Object
  ) {
    self.client = client
    self.selector = selector
    self.time = time
    self.logger = logger
    self.onFailure = onFailure
    self.decode = decode
  }

  /// Passes each change to `receive`, until the task is cancelled.
  ///
  /// - Throws: Only `CancellationError`. Failed requests are retried with backoff.
  package func run(_ receive: (Change) async -> Void) async throws {
    var backoff = Self.backoff
    var lastFailure: Duration?
    var version: String?
    var listedAt: Duration?
    while true {
      let start = time.now
      var hasEvents = false
      do throws(KubernetesError) {
        if version == nil {
          listedAt = start
          version = try await list(receive)
          continue
        }
        try await watch(&version) { change in
          hasEvents = true
          if let change { await receive(change) }
        }
        if hasEvents || time.now - start >= .seconds(1) { continue }
        throw KubernetesError(.unreachable, "the watch ended immediately")
      } catch {
        isWatching.update { $0 = false }
        if error.kind == .cancelled { throw CancellationError() }
        // The resource version is still valid after an outage or rate limiting.
        if error.kind != .unreachable, error.kind != .tooManyRequests { version = nil }
        // An expired version is normal, so relist at once, unless it came from a fresh list.
        if error.kind == .expired, let listedAt, start - listedAt > Self.freshListAge { continue }
        onFailure(error)
        logger.warning(
          "\(selector.resource) could not be watched", metadata: ["reason": "\(error)"])
      }
      let now = time.now
      if let lastFailure, now - lastFailure > Self.backoffResetInterval { backoff.reset() }
      lastFailure = now
      try await time.sleep(for: backoff.next())
    }
  }

  private func list(
    _ receive: (Change) async -> Void
  ) async throws(KubernetesError) -> String {
    isWatching.update { $0 = false }
    await receive(.listStarted)
    let version = try await client.list(selector) { node throws(KubernetesError) in
      await receive(.upserted(try decode(node)))
    }
    await receive(.listFinished)
    return version
  }

  /// - Parameters:
  ///   - version: The resource version to start from. It is updated after each event.
  ///   - receive: Called with nil for a bookmark.
  private func watch(
    _ version: inout String?, _ receive: (Change?) async -> Void
  ) async throws(KubernetesError) {
    let target = selector.target([
      ("watch", "1"), ("allowWatchBookmarks", "true"), ("resourceVersion", version ?? ""),
      ("timeoutSeconds", String(Int.random(in: Self.watchSeconds))),
    ])
    let body = try await client.open(
      .init(target: target, accept: selector.mediaType(isList: false)))
    isWatching.update { $0 = true }
    var lines = LineSplitter(limit: JSONDocument.Limits.object.bytes)
    while let chunk = try await body.next() {
      lines.append(chunk.readableBytesView)
      while let line = try lines.next() {
        let (event, next) = try WatchEvent.parse(line)
        switch event {
        case .upserted(let node): await receive(.upserted(try decode(node)))
        case .deleted(let node): await receive(.deleted(try decode(node)))
        case .bookmark: await receive(nil)
        }
        if !next.isEmpty { version = next }
      }
    }
  }
}
