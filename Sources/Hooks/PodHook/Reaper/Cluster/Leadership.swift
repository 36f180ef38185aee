import Coordination
import Logging

/// Elects one of several processes by a lock in the store that all of them use.
///
/// It saves work and decides nothing: two that lead for a moment do the same twice, so what they do must
/// bear that.
struct Leadership: Sendable {
  private static let ttl = Duration.seconds(15)
  /// Between two renewals, and as long between two questions of those that do not lead.
  private static let interval = Duration.seconds(3)
  private static let storeTime = Duration.seconds(2)

  private let store: any LockStore
  private let key: NamespacedKey
  private let holder: Holder
  private let time: any MonotonicTime
  private let logger: Logger

  /// - Parameters:
  ///   - name: of what is led; one for all candidates.
  ///   - candidate: this process, for people.
  ///   - now: seconds since 1970.
  init(
    _ store: any LockStore, of name: String, candidate: String, now: Int, time: any MonotonicTime,
    logger: Logger
  ) {
    self.store = store
    // No namespace begins with an underscore, so no Pod's lock has this name.
    key = NamespacedKey(namespace: "_reaper", key: name)
    holder = Holder(pod: candidate, podUID: Token.random().text, since: now)
    self.time = time
    self.logger = logger
  }

  /// Runs `lead` whenever this process is elected, and cancels it when it is not any more. Runs until
  /// the task is cancelled.
  func run(_ lead: @escaping @Sendable () async throws -> Void) async throws {
    while true {
      if let lease = await acquire() {
        logger.notice("elected to look after Pods")
        let token = lease.token
        defer { store.giveBack(key, token: token, podUID: holder.podUID) }
        await withTaskGroup(of: Void.self) { group in
          group.addTask {
            do {
              try await lead()
            } catch {
              if !Task.isCancelled {
                logger.warning("looking after Pods failed", metadata: ["reason": "\(error)"])
              }
            }
          }
          group.addTask { await keep(lease) }
          await group.next()
          group.cancelAll()
        }
      }
      try Task.checkCancellation()
      try await time.sleep(for: Self.interval * Double.random(in: 0.8...1.2))
    }
  }

  private func acquire() async -> LockLease? {
    do throws(StoreError) {
      let result = try await store.acquire(
        key, as: holder, ttl: Self.ttl, deadline: time.now + Self.storeTime)
      if case .granted(let lease) = result { return lease }
    } catch {
      logger.debug("no leader could be elected", metadata: ["reason": "\(error)"])
    }
    return nil
  }

  /// Returns when the lock is another's, or could be.
  private func keep(_ first: LockLease) async {
    var lease = first
    while (try? await time.sleep(for: Self.interval)) != nil {
      do throws(StoreError) {
        let result = try await store.extend(
          key, .init(token: lease.token, fencingToken: lease.fencingToken), as: holder,
          ttl: Self.ttl, deadline: min(time.now + Self.storeTime, lease.validUntil))
        guard case .extended(let next) = result else { return }
        lease = next
      } catch {
        if time.now + Self.interval >= lease.validUntil { return }
      }
    }
  }
}
