import Core
import HTTPClient
import JSON
package import Logging
import NIOCore

/// Follows the Pods of a selection: lists them, then watches, for as long as it runs.
///
/// The rules are those of client-go's reflector. A watch that ends goes on from the last version that
/// was seen; if that is too old (410), or the server does not take it, everything is listed anew. One
/// that ends within a second without an event counts as a failure, and failures have pauses between
/// them. Nothing is kept here: who receives the changes keeps what it needs.
package struct PodWatch: Sendable {
  package enum Change: Sendable {
    /// All that is there now follows, up to ``listed``: what was known and does not come is gone.
    case listing
    case listed
    /// New, changed or listed.
    case present(KubernetesPod)
    /// As it was last. Also said of a Pod that has left the selection.
    case deleted(KubernetesPod)
  }

  /// What the watch needs of time.
  package struct Time: Sendable {
    let now: @Sendable () -> Duration
    let sleep: @Sendable (Duration) async throws -> Void

    package init(
      now: @escaping @Sendable () -> Duration,
      sleep: @escaping @Sendable (Duration) async throws -> Void
    ) {
      self.now = now
      self.sleep = sleep
    }
  }

  private let client: KubernetesClient
  private let selection: PodSelection
  private let time: Time
  private let logger: Logger
  private let onFailure: @Sendable () -> Void

  /// - Parameter onFailure: told of each list or watch that failed.
  package init(
    _ client: KubernetesClient, _ selection: PodSelection, time: Time, logger: Logger,
    onFailure: @escaping @Sendable () -> Void = {}
  ) {
    self.client = client
    self.selection = selection
    self.time = time
    self.logger = logger
    self.onFailure = onFailure
  }

  /// Between two watches: a connection that died unnoticed is noticed by then.
  private static let watchSeconds = 45...60
  /// The version of a list that is no older cannot have expired in good order.
  private static let freshListAge = Duration.seconds(5)
  /// The values of client-go's reflector, so that a recovering API server is not overloaded.
  private static let backoff = Backoff(.milliseconds(800) ... .seconds(30), jitter: 1...2)
  private static let backoffResetInterval = Duration.seconds(120)

  /// Runs until the task is cancelled.
  package func run(_ receive: (Change) async -> Void) async throws {
    var backoff = Self.backoff
    var lastFailure: Duration?
    var version: String?
    var listedAt: Duration?
    while true {
      let start = time.now()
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
        if hasEvents || time.now() - start >= .seconds(1) { continue }
        throw KubernetesError(.unreachable, "the watch ended at once")
      } catch {
        if error.kind == .cancelled { throw CancellationError() }
        // A server that is away or overrun knows the version still when it is back.
        if error.kind != .unreachable, error.kind != .busy { version = nil }
        // Nobody failed: the way back was long. Unless the versions of new lists are too old as well.
        if error.kind == .expired, let listedAt, start - listedAt > Self.freshListAge { continue }
        onFailure()
        logger.warning("Pods could not be watched", metadata: ["reason": "\(error)"])
      }
      let now = time.now()
      if let lastFailure, now - lastFailure > Self.backoffResetInterval { backoff.reset() }
      lastFailure = now
      try await time.sleep(backoff.next())
    }
  }

  private func list(
    _ receive: (Change) async -> Void
  ) async throws(KubernetesError) -> String {
    await receive(.listing)
    let version = try await client.list(selection) { node throws(KubernetesError) in
      await receive(.present(try KubernetesPod(decoding: node)))
    }
    await receive(.listed)
    return version
  }

  /// - Parameters:
  ///   - version: from where it goes on; always that of the last event.
  ///   - receive: nil for an event that is no change.
  private func watch(
    _ version: inout String?, _ receive: (Change?) async -> Void
  ) async throws(KubernetesError) {
    let target = selection.target(
      ("watch", "1"), ("allowWatchBookmarks", "true"), ("resourceVersion", version ?? ""),
      ("timeoutSeconds", String(Int.random(in: Self.watchSeconds))))
    let response = try await client.open(.init(target: target))
    var lines = LineSplitter(limit: WatchEvent.maximumBytes)
    while let part = try await KubernetesClient.next(of: response) {
      lines.append(part.readableBytesView)
      while let line = try Self.line(&lines) {
        let (event, next) = try WatchEvent.parse(line)
        switch event {
        case .present(let node): await receive(.present(try KubernetesPod(decoding: node)))
        case .deleted(let node): await receive(.deleted(try KubernetesPod(decoding: node)))
        case .bookmark: await receive(nil)
        }
        if !next.isEmpty { version = next }
      }
    }
  }

  private static func line(_ lines: inout LineSplitter) throws(KubernetesError) -> [UInt8]? {
    do throws(LineSplitter.TooLong) {
      return try lines.next()
    } catch {
      throw KubernetesError(.tooLarge, "an event has more than \(lines.limit) bytes")
    }
  }

}
