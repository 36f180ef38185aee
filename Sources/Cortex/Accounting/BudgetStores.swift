package import Core
package import Redis

/// Where the budgets in tokens and money, the record of what was spent, and the owners of IDs are kept.
package struct BudgetStores: Sendable {
  let tokens: any TokenBudgetStore
  let money: any TokenBudgetStore
  let ledger: any SpendLedger
  let owners: any OwnershipStore

  /// Keeps them in memory, for one replica.
  package init() {
    let ledger = MemorySpendLedger()
    self.ledger = ledger
    tokens = MemoryTokenBudgetStore()
    money = MemoryTokenBudgetStore(ledger: ledger)
    owners = MemoryOwnershipStore()
  }

  /// Shares them through Redis.
  ///
  /// - Parameters:
  ///   - clients: A request uses the client of its own event loop.
  ///   - reportClient: Reads the ledger, and keeps the owners.
  package init(clients: PerEventLoop<RedisClient>, reportClient: RedisClient) {
    tokens = RedisTokenBudgetStore(clients: clients)
    money = RedisTokenBudgetStore(
      clients: clients, configuration: .init(keyPrefix: RedisSpendLedger.keyPrefix))
    ledger = RedisSpendLedger(client: reportClient)
    owners = RedisOwnershipStore(client: reportClient)
  }
}
