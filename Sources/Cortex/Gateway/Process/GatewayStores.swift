import Accounting
import AgentService
import Core
import Logging
import NIOCore
import NIOPosix
import Redis
import ResumableStreams
import ServiceKit

/// The state that replicas share through Redis, or its in-memory equivalent without Redis.
struct GatewayStores: Sendable {
  /// The thread that encrypts stream events and exchanges them with Redis. Like SwiftNIO's
  /// singleton group, it starts on first use and is never shut down.
  ///
  /// Batches come in bursts. On the global executor they would occupy every core, and on a
  /// connection's event loop they would delay its events.
  private static let streamGroup = MultiThreadedEventLoopGroup(numberOfThreads: 1)

  let budgets: BudgetStores
  let streams: any EntryStore
  let agentCache: any BlobStore
  /// One client per event loop, and one for streams. They must run before the stores are used.
  let clients: [RedisClient]

  init(
    _ options: StoreOptions, eventLoopGroup: any EventLoopGroup, logger: Logger
  ) {
    guard let redis = options.redis else {
      logger.notice(
        "Redis is not configured, so budgets and streams are per replica and lost on restart")
      budgets = BudgetStores()
      streams = MemoryEntryStore(limits: options.buffer)
      agentCache = MemoryBlobStore()
      clients = []
      return
    }
    let perEventLoop = eventLoopGroup.makeIterator().map { eventLoop in
      (
        eventLoop: eventLoop as any EventLoop,
        client: RedisClient(configuration: redis, eventLoopGroup: eventLoop, logger: logger)
      )
    }
    let streamLoop = Self.streamGroup.next()
    let streamClient = RedisClient(configuration: redis, eventLoopGroup: streamLoop, logger: logger)
    clients = perEventLoop.map(\.client) + [streamClient]
    budgets = BudgetStores(clients: PerEventLoop(perEventLoop), reportClient: clients[0])
    streams = RedisEntryStore(
      client: streamClient, limits: options.buffer,
      executor: EventLoopTaskExecutor(streamLoop), logger: logger)
    agentCache = RedisBlobStore(client: clients[0])
  }
}
