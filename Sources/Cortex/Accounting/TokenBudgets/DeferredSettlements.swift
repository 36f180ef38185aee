import Core
import Logging
import ServiceLifecycle
import Synchronization

/// Settles token reservations in the background, when the request's task is cancelled or the budget
/// store (Redis) is unavailable. To *settle* is to charge the user for the LLM tokens that a
/// request used, and release those that were reserved (held) for it.
///
/// Dropped settlements are counted, and the first of a series is logged as a warning. So is each
/// dropped charge in money, with its account.
final class DeferredSettlements: Service {
  private struct Item: Sendable {
    var reservation: TokenReservation
    let used: Int
  }

  /// How long a shutdown waits for a store that is unavailable.
  private static let shutdownTimeout = Duration.seconds(3)

  private let store: any TokenBudgetStore
  private let capacity: Int
  private let retryTimeout: Duration
  private let retryDelay: Duration
  private let concurrency = 64
  private let logger: Logger
  private let items: AsyncStream<Item>
  private let continuation: AsyncStream<Item>.Continuation
  private let pending = Atomic(0)
  private let shutdownDeadline = Mutex<Duration?>(nil)
  private let dropped = Atomic(0)
  private let isDropping = Atomic(false)

  /// - Parameters:
  ///   - capacity: The maximum length of the queue.
  ///   - retryTimeout: How long to retry a settlement before it is dropped.
  ///   - retryDelay: The delay between two attempts.
  init(
    store: any TokenBudgetStore, capacity: Int = 10_000, retryTimeout: Duration = .seconds(60),
    retryDelay: Duration = .milliseconds(200), logger: Logger
  ) {
    self.store = store
    self.capacity = capacity
    self.retryTimeout = retryTimeout
    self.retryDelay = retryDelay
    self.logger = logger
    (items, continuation) = AsyncStream.makeStream(bufferingPolicy: .bufferingOldest(capacity))
  }

  var droppedCount: Int { dropped.load(ordering: .relaxed) }

  /// Whether no settlement is queued or being retried.
  var isIdle: Bool { pending.load(ordering: .relaxed) == 0 }

  /// Queues a final settlement, without waiting.
  func settle(_ reservation: TokenReservation, used: Int) {
    let item = Item(reservation: reservation, used: used)
    // Free requests have no limit, and must leave room for charges.
    let isFree = used == 0 && !reservation.isHeld && reservation.ledgerEntry != nil
    let hasRoom = pending.add(1, ordering: .relaxed).oldValue < capacity / 10 || !isFree
    if hasRoom, case .enqueued = continuation.yield(item) { return }
    pending.subtract(1, ordering: .relaxed)
    drop(item, "the queue is full or the process is stopping")
  }

  /// Runs until cancelled, or until the queue is empty after a graceful shutdown. It must stop
  /// after the server and before the store's clients.
  func run() async throws {
    await withGracefulShutdownHandler {
      await withTaskGroup(of: Void.self) { group in
        var started = 0
        for await item in items {
          if started >= concurrency { await group.next() }
          group.addTask { await self.settle(item) }
          started += 1
        }
      }
    } onGracefulShutdown: { [self] in
      shutdownDeadline.withLock { $0 = SystemTime().now + Self.shutdownTimeout }
      continuation.finish()
    }
  }

  private func settle(_ item: Item) async {
    defer { pending.subtract(1, ordering: .relaxed) }
    var item = item
    let deadline = SystemTime().now + retryTimeout
    while true {
      do throws(BudgetError) {
        try await store.settle(item.reservation, used: item.used)
        return isDropping.store(false, ordering: .relaxed)
      } catch {
        item.reservation = error.reservation
        let end = shutdownDeadline.withLock { $0 } ?? deadline
        guard SystemTime().now < end else { return drop(item, error.message) }
        guard (try? await Task.sleep(for: retryDelay)) != nil else {
          return drop(item, "the process is stopping")
        }
      }
    }
  }

  private func drop(_ item: Item, _ reason: String) {
    dropped.wrappingAdd(1, ordering: .relaxed)
    if let entry = item.reservation.ledgerEntry, item.used > 0 {
      return logger.warning(
        "A charge could not be recorded",
        metadata: [
          "account": "\(entry.account)", "model": "\(entry.row.model)",
          "cost": "\(Money(billionths: item.used))", "reason": "\(reason)",
        ])
    }
    logger.log(
      level: isDropping.exchange(true, ordering: .relaxed) ? .debug : .warning,
      "Token usage could not be recorded", metadata: ["reason": "\(reason)"])
  }
}
