import NIOCore
import RedisCommands
import RedisUpstream
import Synchronization

/// The client state that the proxy's workers (one per event loop) share: the count for
/// `--max-connections`, client IDs, buffered bytes and scripts.
final class ClientRegistry: Sendable {
  let bufferedReplies = ReplyBacklog.Total()
  let keySearches = KeySearches()

  private let limit: Int
  private let count = Atomic<Int>(0)
  /// Far above the IDs that a server assigns, so that a client ID is never ambiguous.
  private let lastID = Atomic<Int>(1_000_000_000_000)
  private let monitors = Atomic<Int>(0)
  private let workers = Mutex<[NIOLoopBound<ProxyWorker>]>([])

  init(limit: Int) { self.limit = limit }

  var clientCount: Int { count.load(ordering: .relaxed) }
  /// Whether any client runs `MONITOR`.
  var hasMonitors: Bool { monitors.load(ordering: .relaxed) > 0 }

  func nextID() -> Int { lastID.add(1, ordering: .relaxed).newValue }

  func addMonitors(_ count: Int) { monitors.add(count, ordering: .relaxed) }

  /// Counts one more client. Returns false, without counting it, if the limit is reached.
  func acquireSlot() -> Bool {
    if count.add(1, ordering: .relaxed).newValue <= limit { return true }
    releaseSlot()
    return false
  }

  func releaseSlot() { count.subtract(1, ordering: .relaxed) }

  /// Adds a worker. Call it on that worker's event loop.
  func register(_ worker: ProxyWorker) {
    let bound = NIOLoopBound(worker, eventLoop: worker.manager.eventLoop)
    workers.withLock { $0.append(bound) }
  }

  /// Runs `body` on every worker, then calls `completion` on `eventLoop` with all results.
  func collect<Element: Sendable>(
    on eventLoop: any EventLoop, _ body: @escaping @Sendable (ProxyWorker) -> [Element],
    completion: @escaping ([Element]) -> Void
  ) {
    let all = workers.withLock { $0 }
    let futures: [EventLoopFuture<[Element]>] = all.map { worker in
      worker.eventLoop.submit { body(worker.value) }
    }
    EventLoopFuture<[Element]>.whenAllSucceed(futures, on: eventLoop).assumeIsolated()
      .whenComplete { result in
        let parts: [[Element]] = (try? result.get()) ?? []
        completion(parts.flatMap { $0 })
      }
  }
}
