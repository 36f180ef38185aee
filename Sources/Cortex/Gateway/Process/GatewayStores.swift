import Accounting
import AgentService
import Core
import Logging
import NIOCore
import Redis

/// The state that replicas share through Redis, or its in-memory equivalent without Redis.
struct GatewayStores: Sendable {
  let budgets: BudgetStores
  let agentCache: any BlobStore
  /// One client per event loop. They must run before the stores are used.
  let clients: [RedisClient]

  init(_ redis: RedisConfiguration?, eventLoopGroup: any EventLoopGroup, logger: Logger) {
    guard let redis else {
      logger.notice("Redis is not configured, so budgets are per replica and lost on restart")
      budgets = BudgetStores()
      agentCache = MemoryBlobStore()
      clients = []
      return
    }
    let perEventLoop = PerEventLoop<RedisClient>(
      eventLoopGroup.makeIterator().map { eventLoop in
        (eventLoop, RedisClient(configuration: redis, eventLoopGroup: eventLoop, logger: logger))
      })
    clients = perEventLoop.all
    budgets = BudgetStores(clients: perEventLoop, reportClient: clients[0])
    agentCache = RedisBlobStore(client: clients[0])
  }
}
