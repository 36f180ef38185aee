import Core
import Logging
import NIOCore
import Redis
import ResumableStreams
import ServiceKit

/// What replicas share, on Redis; or, of a gateway that is alone, in memory.
struct GatewayStores: Sendable {
  let budgets: any TokenBudgetStore
  let streams: any EntryStore
  let circuits: (any CircuitStore)?
  /// What agents keep.
  let agents: any BlobStore
  /// The connections, which run before what uses them.
  let clients: [RedisClient]

  init(
    _ configuration: GatewayConfiguration, eventLoopGroup: any EventLoopGroup, logger: Logger
  ) {
    guard let redis = configuration.redis else {
      logger.notice(
        "Limits, streams and the breaker are in memory: of this process alone, and gone with it")
      budgets = MemoryTokenBudgetStore()
      streams = MemoryEntryStore(limits: configuration.buffer)
      circuits = nil
      agents = MemoryBlobStore()
      clients = []
      return
    }
    let lanes = eventLoopGroup.makeIterator().map { eventLoop in
      (
        eventLoop: eventLoop as any EventLoop,
        lane: RedisClient(configuration: redis, eventLoopGroup: eventLoop, logger: logger)
      )
    }
    clients = lanes.map(\.lane)
    budgets = RedisTokenBudgetStore(clients: EventLoopLanes(lanes))
    streams = RedisEntryStore(
      client: clients[0], connection: redis, limits: configuration.buffer,
      eventLoopGroup: eventLoopGroup, logger: logger)
    agents = RedisBlobStore(client: clients[0])
    circuits = RedisCircuitStore(client: clients[0], name: "flex")
  }
}
