/// Keeps each notice as a lock that belongs to no Pod, so that any replica can renew it.
package struct LockNoticeBoard: NoticeBoard {
  private let store: any LockStore

  package init(_ store: any LockStore) { self.store = store }

  package func post(_ notice: Notice, deadline: Duration) async throws(StoreError) {
    let key = notice.storageKey
    let holder = Holder(pod: notice.kind.rawValue, since: 0)
    let ttl = notice.kind.lifetime
    let result = try await store.acquire(key, as: holder, ttl: ttl, deadline: deadline)
    guard case .taken(let owner) = result else { return }
    let grant = LockGrant.Reference(token: owner.record.token)
    if case .notHeld = try await store.renew(key, grant, as: holder, ttl: ttl, deadline: deadline) {
      throw StoreError(.contended, key: notice.key, quorum: 1, members: 1)
    }
  }

  package func isPosted(_ notice: Notice, deadline: Duration) async throws(StoreError) -> Bool {
    guard notice.kind == .stranded || notice.kind.isForLeader else {
      return try await wasPosted(notice, deadline: deadline)
    }
    return try await store.inspect(notice.storageKey, deadline: deadline).owner != nil
  }

  package func wasPosted(_ notice: Notice, deadline: Duration) async throws(StoreError) -> Bool {
    // Every sidecar asks, and most notices do not exist. That must not load the API server.
    try await store.wasHeld(notice.storageKey, deadline: deadline)
  }
}
