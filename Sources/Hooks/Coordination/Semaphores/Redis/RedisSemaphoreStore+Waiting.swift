import Core
import Redis

extension RedisSemaphoreStore {
  package func joinLine(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> (place: Place, counts: SemaphoreCounts) {
    let parts =
      try await run(
        RedisSemaphoreScripts.joinLine, key,
        [
          seconds(staleAfter), waiter.id, waiter.arrival.map { String($0) } ?? "", holder.text,
        ], deadline
      ).array ?? []
    guard parts.count == 3 else {
      throw StoreError(
        .noQuorum, key: key, quorum: 1, members: 1,
        failures: [.init(member: lanes[0].name, reason: "joinLine: no answer that makes sense")])
    }
    return (Place(ahead: parts[0], arrival: parts[1]), SemaphoreCounts(parts[2]))
  }

  package func leaveLine(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    _ = try await run(
      RedisSemaphoreScripts.leaveLine, key, [waiter.id, keys(of: key).line.wake], deadline)
  }

  package func watchLine(
    _ key: NamespacedKey, _ waiter: Waiter, onTurn: @escaping @Sendable () -> Void
  ) async {
    await lanes[0].client.takeAll(from: keys(of: key).line.wake(waiter), onTurn)
  }

  package func line(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> [Holder] {
    try await run(RedisSemaphoreScripts.line, key, [], deadline).holders
  }
}
