import NIOCore
import NIOPosix
import Redis

/// Resolves the Redis servers' host names for one worker (event loop), with at most one DNS lookup
/// in flight per role (primary or reader).
final class EndpointResolver {
  /// How long to wait for a lookup before using the previous addresses.
  static let staleWaitLimit = TimeAmount.seconds(2)

  /// Runs a callback once, after the lookup or its timeout.
  private final class Waiter {
    private var action: (() -> Void)?
    var timer: Scheduled<Void>?

    init(_ action: @escaping () -> Void) { self.action = action }

    func run() {
      timer?.cancel()
      let action = action
      self.action = nil
      action?()
    }
  }

  /// Returns the addresses of each name.
  typealias Resolver = ([RedisAddress], any EventLoop) -> EventLoopFuture<[[SocketAddress]]>

  /// Runs the system resolver on a thread pool. Tests replace it.
  var lookUp: Resolver = { configuredAddresses, eventLoop in
    NIOThreadPool.singleton.runIfActive(eventLoop: eventLoop) {
      configuredAddresses.map { EndpointSet.resolve($0.host, port: $0.port) }
    }
  }

  private unowned let worker: ProxyWorker
  private var waiting: [UpstreamRole: [Waiter]] = [:]

  init(_ worker: ProxyWorker) { self.worker = worker }

  /// Calls `completion` once the addresses are fresh or the wait has timed out.
  func refresh(
    _ role: UpstreamRole, until deadline: NIODeadline, _ completion: @escaping () -> Void
  ) {
    guard let servers = worker.endpoints[role], !servers.isFresh(at: worker.now) else {
      return completion()
    }
    let waiter = Waiter(completion)
    let limit =
      servers.addresses.isEmpty ? deadline : min(deadline, worker.now + Self.staleWaitLimit)
    waiter.timer = worker.eventLoop.assumeIsolated().scheduleTask(deadline: limit) { waiter.run() }
    let isInFlight = waiting[role] != nil
    waiting[role, default: []].append(waiter)
    guard !isInFlight else { return }
    resolve(servers.configuredAddresses, for: role)
  }

  /// Resolves one name without caching it. A failure gives no addresses.
  func addresses(of name: RedisAddress, _ completion: @escaping ([SocketAddress]) -> Void) {
    if let literal = try? SocketAddress(ipAddress: name.host, port: name.port) {
      return completion([literal])
    }
    lookUp([name], worker.eventLoop).assumeIsolated().whenComplete {
      completion((try? $0.get().first) ?? [])
    }
  }

  private func resolve(_ configuredAddresses: [RedisAddress], for role: UpstreamRole) {
    lookUp(configuredAddresses, worker.eventLoop).assumeIsolated().whenComplete { [self] result in
      // The sentinels may have reported other servers in the meantime.
      if let servers = worker.endpoints[role], servers.configuredAddresses != configuredAddresses {
        if !servers.isFresh(at: worker.now) {
          return resolve(servers.configuredAddresses, for: role)
        }
      } else {
        worker.endpoints[role]?.update((try? result.get()) ?? [], at: worker.now)
      }
      let waiters = waiting.removeValue(forKey: role) ?? []
      for waiter in waiters { waiter.run() }
    }
  }
}
