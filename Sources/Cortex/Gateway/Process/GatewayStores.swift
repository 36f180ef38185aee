import Accounting
import AgentService
import Core
import Logging
import NIOCore
import Redis
import ServiceKit

/// The state that replicas share through Redis, or else that one gateway keeps in memory and saves in its state file.
struct GatewayStores: Sendable {
  let budgets: BudgetStores
  let agentCache: any BlobStore
  /// One client per event loop. They must run before the stores are used.
  let clients: [RedisClient]
  /// It must run for as long as the stores are used. Nil with Redis, or if there is no place for it.
  let stateFile: StateFile?

  /// - Throws: If the state file is in use or damaged, or is named in the options and cannot be created.
  init(_ options: GatewayOptions, eventLoopGroup: any EventLoopGroup, logger: Logger)
    throws(FatalError)
  {
    guard let redis = options.redis.configuration else {
      var budgets = BudgetStores()
      let blobs = MemoryBlobStore()
      let tables = budgets.tables.merging(["agent": blobs]) { $1 }
      stateFile = try Self.stateFile(options, tables: tables, logger: logger)
      if stateFile == nil {
        budgets.missingStorage =
          "a place where spend outlasts a restart: set --redis-address (REDIS_ADDRESS), "
          + "or --state-file (STATE_FILE) to a file on a lasting disk"
        logger.log(
          level: options.users.hasSeveralUsers ? .warning : .notice,
          "Without Redis or a state file, a restart forgets spend, the owners of IDs and the teams of tokens"
        )
      }
      self.budgets = budgets
      agentCache = blobs
      clients = []
      return
    }
    let perEventLoop = PerEventLoop<RedisClient>(
      eventLoopGroup.makeIterator().map { eventLoop in
        (eventLoop, RedisClient(configuration: redis, eventLoopGroup: eventLoop, logger: logger))
      })
    clients = perEventLoop.all
    budgets = BudgetStores(clients: perEventLoop, reportClient: clients[0], logger: logger)
    agentCache = RedisBlobStore(client: clients[0])
    stateFile = nil
  }

  private static func stateFile(
    _ options: GatewayOptions, tables: [String: any SavedTable], logger: Logger
  ) throws(FatalError) -> StateFile? {
    guard let path = options.statePath else { return nil }
    do {
      return try StateFile(path: path, tables: tables, logger: logger)
    } catch {
      // A keys file is often in a directory that the gateway can only read.
      guard error.isAbsent, options.stateFile == nil else {
        throw FatalError(
          "the state file \(path) cannot be used: \(error.reason)")
      }
      logger.warning(
        "The state file cannot be created",
        metadata: ["path": "\(path)", "reason": "\(error.reason)"])
      return nil
    }
  }
}
