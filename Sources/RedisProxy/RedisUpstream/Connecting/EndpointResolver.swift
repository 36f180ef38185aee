import Core
package import NIOCore
package import Redis

/// Resolves the Redis servers' host names for one event loop, with at most one DNS lookup
/// in flight per role (primary or reader).
package final class EndpointResolver {
  /// How long to wait for a lookup before using the previous addresses.
  static let staleWaitLimit = TimeAmount.seconds(2)

  /// Returns the addresses of each name.
  package typealias Resolver = ([RedisAddress], any EventLoop) -> EventLoopFuture<[[SocketAddress]]>

  /// Runs the system resolver on a thread pool. Tests replace it.
  package var lookUp: Resolver = { configuredAddresses, eventLoop in
    let lookups = configuredAddresses.map { name in
      SystemResolver().addresses(of: name.host, on: eventLoop).recover { _ in [] }.map {
        $0.compactMap { try? SocketAddress(ipAddress: $0.description, port: name.port) }
      }
    }
    return EventLoopFuture.whenAllSucceed(lookups, on: eventLoop)
  }

  private unowned let manager: UpstreamManager
  private var waiting: [UpstreamRole: [() -> Void]] = [:]

  init(_ manager: UpstreamManager) { self.manager = manager }

  /// Calls `completion` once the addresses are fresh or the wait has timed out.
  package func refresh(
    _ role: UpstreamRole, until deadline: NIODeadline, _ completion: @escaping () -> Void
  ) {
    guard let servers = manager.endpoints[role], !servers.isFresh(at: manager.now) else {
      return completion()
    }
    var pending: (() -> Void)? = completion
    let limit =
      servers.addresses.isEmpty ? deadline : min(deadline, manager.now + Self.staleWaitLimit)
    let timer = manager.eventLoop.assumeIsolated().scheduleTask(deadline: limit) {
      pending.take()?()
    }
    let isInFlight = waiting[role] != nil
    waiting[role, default: []].append {
      timer.cancel()
      pending.take()?()
    }
    guard !isInFlight else { return }
    resolve(servers.configuredAddresses, for: role)
  }

  /// Resolves one name without caching it. A failure gives no addresses.
  package func addresses(of name: RedisAddress, _ completion: @escaping ([SocketAddress]) -> Void) {
    if let literal = try? SocketAddress(ipAddress: name.host, port: name.port) {
      return completion([literal])
    }
    lookUp([name], manager.eventLoop).assumeIsolated().whenComplete {
      completion((try? $0.get().first) ?? [])
    }
  }

  private func resolve(_ configuredAddresses: [RedisAddress], for role: UpstreamRole) {
    lookUp(configuredAddresses, manager.eventLoop).assumeIsolated().whenComplete { [self] result in
      // The sentinels may have reported other servers in the meantime.
      if let servers = manager.endpoints[role], servers.configuredAddresses != configuredAddresses {
        if !servers.isFresh(at: manager.now) {
          return resolve(servers.configuredAddresses, for: role)
        }
      } else {
        manager.endpoints[role]?.update((try? result.get()) ?? [], at: manager.now)
      }
      for waiter in waiting.removeValue(forKey: role) ?? [] { waiter() }
    }
  }
}
