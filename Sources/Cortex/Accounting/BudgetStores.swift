package import Core
package import Redis

/// Where the budgets in tokens and money, and the record of what was spent, are kept.
package struct BudgetStores: Sendable {
  let tokens: any TokenBudgetStore
  let money: any TokenBudgetStore
  let ledger: any SpendLedger

  /// Keeps them in memory, for one replica.
  package init() {
    let ledger = MemorySpendLedger()
    self.ledger = ledger
    tokens = MemoryTokenBudgetStore()
    money = MemoryTokenBudgetStore(ledger: ledger)
  }

  /// Shares them through Redis.
  ///
  /// - Parameters:
  ///   - clients: A request uses the client of its own event loop.
  ///   - reportClient: Reads the ledger.
  package init(clients: PerEventLoop<RedisClient>, reportClient: RedisClient) {
    tokens = RedisTokenBudgetStore(clients: clients)
    money = RedisTokenBudgetStore(
      clients: clients, configuration: .init(keyPrefix: RedisSpendLedger.keyPrefix))
    ledger = RedisSpendLedger(client: reportClient)
  }
}
