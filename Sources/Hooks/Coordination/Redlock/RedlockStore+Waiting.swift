import Redis

/// On several servers each has its own line. A waiter states to all of them the place that it was told
/// first, so they come to the same order; until they have, who comes at the same moment may be mixed up.
extension RedlockStore {
  package func leaveLine(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    let keys = keys(of: key)
    let timeout = timeout(until: deadline)
    let tally = await ask(
      { node throws(RedisError) in
        try await node.leaveLine(keys, waiter, timeout: timeout)
        return .free
      }, until: { _ in false })
    if tally.free.count < quorum { throw unavailable(tally, key) }
  }

  package func watchLine(
    _ key: NamespacedKey, _ waiter: Waiter, onTurn: @escaping @Sendable () -> Void
  ) async {
    let list = keys(of: key).line.wake(waiter)
    await withDiscardingTaskGroup { group in
      for node in nodes {
        group.addTask { await node.server.client.takeAll(from: list, onTurn) }
      }
    }
  }
}
