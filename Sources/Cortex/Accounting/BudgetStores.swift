package import Core
package import Logging
package import Redis

/// Where the budgets in tokens and money, the record of what was spent, the owners of IDs and personal keys are kept.
package struct BudgetStores: Sendable {
  /// The stores in Redis.
  struct Shared: Sendable {
    let tokens: RedisTokenBudgetStore
    let money: RedisTokenBudgetStore
    let ledger: RedisSpendLedger
    let owners: RedisOwnershipStore
    let highestTotals: HighestTotals
  }

  let tokens: any TokenBudgetStore
  let money: any TokenBudgetStore
  let ledger: any SpendLedger
  let owners: any OwnershipStore
  let personalKeys: any PersonalKeyStore
  /// Nil without Redis.
  let shared: Shared?
  /// What a ``StateFile`` must save, by its name there. Empty with Redis.
  package let tables: [String: any SavedTable]
  /// What the operator must set for spend to outlast a restart. Nil if it does.
  package var missingStorage: String?

  /// Keeps them in memory, for one replica.
  package init() {
    let configuration = MemoryTokenBudgetStore.Configuration(countsFromUnixEpoch: true)
    let ledger = MemorySpendLedger()
    let tokens = MemoryTokenBudgetStore(configuration: configuration)
    let money = MemoryTokenBudgetStore(configuration: configuration, ledger: ledger)
    let owners = MemoryOwnershipStore()
    self.ledger = ledger
    self.tokens = tokens
    self.money = money
    self.owners = owners
    let keys = MemoryPersonalKeyStore()
    personalKeys = keys
    shared = nil
    tables = [
      "tokens": tokens, "money": money, "spend": ledger, MemoryOwnershipStore.name: owners,
      MemoryPersonalKeyStore.name: keys,
    ]
  }

  /// Shares them through Redis.
  ///
  /// - Parameters:
  ///   - clients: A request uses the client of its own event loop.
  ///   - reportClient: Reads the ledger, and keeps the owners and personal keys.
  ///   - logger: Reports that Redis has lost data.
  package init(clients: PerEventLoop<RedisClient>, reportClient: RedisClient, logger: Logger) {
    let budgets = RedisTokenBudgetStore(
      clients: clients, configuration: .init(keyPrefix: RedisSpendLedger.keyPrefix))
    let shared = Shared(
      tokens: RedisTokenBudgetStore(clients: clients), money: budgets,
      ledger: RedisSpendLedger(client: reportClient),
      owners: RedisOwnershipStore(client: reportClient),
      highestTotals: HighestTotals(budgets, client: reportClient, logger: logger))
    self.shared = shared
    tokens = shared.tokens
    money = shared.highestTotals
    ledger = shared.ledger
    owners = shared.owners
    personalKeys = RedisPersonalKeyStore(client: reportClient)
    tables = [:]
  }
}
