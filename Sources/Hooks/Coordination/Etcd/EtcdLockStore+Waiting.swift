import EtcdClient

extension EtcdLockStore {
  /// Whose turn it is, by a look that changes nothing but the waiter's own sign of life.
  enum Outlook: Sendable {
    /// That of the waiter with this key and place.
    case ours(name: String, Place)
    case others(LockOwnership)
  }

  /// Joins the line, or keeps the place there.
  func outlook(
    _ keys: EtcdLockKeys, _ waiter: Waiter, _ holder: Holder, deadline: Duration
  ) async throws(EtcdError) -> Outlook {
    let name = keys.waiter(waiter)
    while true {
      try await line.showUp(name, holder, deadline: deadline)
      let result = try await client.transaction(
        EtcdTransaction(then: [
          .range(EtcdRange(.prefix(keys.contenders), limit: 1, order: .createRevision)),
          EtcdLine.places(keys.line), EtcdLine.members(keys.line, limit: 1),
        ]), isRepeatable: true, timeout: timeout(until: deadline))
      guard let place = EtcdLine.place(of: name, in: result.keyValues(at: 1)) else {
        // The lease ran out between the two.
        line.forget(name)
        try await pause(until: deadline)
        continue
      }
      if let owner = result.keyValues(at: 0).first {
        return .others(await ownership(EtcdLockEntry(owner), place: place, deadline: deadline))
      }
      if place.ahead == 0 { return .ours(name: name, place) }
      return .others(.waiting(result.keyValues(at: 2).first?.holder, place: place))
    }
  }

  package func leaveLine(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    do throws(EtcdError) {
      try await line.leave(keys(of: key).waiter(waiter), deadline: deadline)
    } catch {
      throw storeError(error, key)
    }
  }

  package func watchLine(
    _ key: NamespacedKey, _ waiter: Waiter, onTurn: @escaping @Sendable () -> Void
  ) async {
    await line.watch(keys(of: key).contenders, for: \.isDeletion, onTurn: onTurn)
  }
}
