import Logging
import ServiceLifecycle
import Synchronization

/// Settles in the background, for callers who cannot wait for it: their client has left and their
/// task is cancelled, or the store is away just now.
///
/// What holds tokens, or may come to hold them when a store that stood still goes on, is tried until
/// the hold would end by itself; the rest for a while. What cannot be settled in time is logged and
/// counted as `droppedCount`; of many in a row the first is a warning.
final class DeferredSettlements: Service {
  private struct Item: Sendable {
    let reservation: TokenReservation
    let used: Int
  }

  private let store: any TokenBudgetStore
  private let retryTimeout: Duration
  private let retryDelay: Duration
  private let concurrency = 64
  private let logger: Logger
  private let items: AsyncStream<Item>
  private let continuation: AsyncStream<Item>.Continuation
  private let dropped = Atomic(0)
  private let isDropping = Atomic(false)

  /// - Parameters:
  ///   - capacity: how many may wait.
  ///   - patience: for how long each is tried, with `retryDelay` between two attempts, before it is given
  ///     up or, if it may hold tokens, waits behind the others for its next turn.
  init(
    store: any TokenBudgetStore, capacity: Int = 10_000, retryTimeout: Duration = .seconds(10),
    retryDelay: Duration = .milliseconds(200), logger: Logger
  ) {
    self.store = store
    self.retryTimeout = retryTimeout
    self.retryDelay = retryDelay
    self.logger = logger
    (items, continuation) = AsyncStream.makeStream(bufferingPolicy: .bufferingOldest(capacity))
  }

  /// Settlements that were given up.
  var droppedCount: Int { dropped.load(ordering: .relaxed) }

  /// Settles for good; never waits.
  func settle(_ reservation: TokenReservation, used: Int) {
    switch continuation.yield(Item(reservation: reservation, used: used)) {
    case .enqueued: break
    default: drop("there are too many, or the process ends")
    }
  }

  /// Settles until it is cancelled; at a graceful shutdown until nothing is left. So in a group of
  /// services, which end in reverse order, it stands behind the store's clients and in front of
  /// those who serve requests.
  func run() async throws {
    await withGracefulShutdownHandler {
      await withTaskGroup(of: Void.self) { group in
        var running = 0
        for await item in items {
          if running >= concurrency {
            await group.next()
            running -= 1
          }
          group.addTask { await self.settle(item) }
          running += 1
        }
      }
    } onGracefulShutdown: { [continuation] in
      continuation.finish()
    }
  }

  private func settle(_ item: Item) async {
    let deadline = ContinuousClock.now + retryTimeout
    while true {
      do throws(BudgetError) {
        try await store.settle(item.reservation, used: item.used)
        return isDropping.store(false, ordering: .relaxed)
      } catch {
        if error.kind == .cancelled { return drop("the process ends") }
        let now = ContinuousClock.now
        let end = max(deadline, item.reservation.mayBeHeldUntil ?? deadline)
        guard error.isRepeatable, now < end else { return drop(error.message) }
        guard (try? await Task.sleep(for: retryDelay)) != nil else {
          return drop("the process ends")
        }
        if now >= deadline { return settle(item.reservation, used: item.used) }
      }
    }
  }

  private func drop(_ reason: String) {
    dropped.wrappingAdd(1, ordering: .relaxed)
    logger.log(
      level: isDropping.exchange(true, ordering: .relaxed) ? .debug : .warning,
      "Tokens were used and not counted", metadata: ["reason": "\(reason)"])
  }
}
