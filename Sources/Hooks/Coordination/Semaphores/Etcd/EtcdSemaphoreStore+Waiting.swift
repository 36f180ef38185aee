import EtcdClient

extension EtcdSemaphoreStore {
  package func joinLine(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> (place: Place, counts: SemaphoreCounts) {
    let keys = keys(of: key)
    let name = keys.waiter(waiter)
    do throws(EtcdError) {
      while true {
        try await waiters.showUp(name, holder, deadline: deadline)
        let result = try await transact(
          EtcdTransaction(then: Look.operations(keys) + [EtcdLine.places(keys.line)]), deadline)
        if let place = EtcdLine.place(of: name, in: result.keyValues(at: Look.operationCount)) {
          return (place, try await counts(Look(result), keys, deadline: deadline))
        }
        // The lease ran out between the two.
        waiters.forget(name)
        try await pause(until: deadline)
      }
    } catch {
      throw storeError(error, key)
    }
  }

  package func leaveLine(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    do throws(EtcdError) {
      try await waiters.leave(keys(of: key).waiter(waiter), deadline: deadline)
    } catch {
      throw storeError(error, key)
    }
  }

  package func watchLine(
    _ key: NamespacedKey, _ waiter: Waiter, onTurn: @escaping @Sendable () -> Void
  ) async {
    await waiters.watch(keys(of: key).queue, for: { !$0.isDeletion }, onTurn: onTurn)
  }

  package func line(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> [Holder] {
    do throws(EtcdError) {
      let result = try await transact(
        EtcdTransaction(then: [EtcdLine.members(keys(of: key).line, limit: 1000)]), deadline)
      return result.keyValues(at: 0).compactMap(\.holder)
    } catch {
      throw storeError(error, key)
    }
  }
}
