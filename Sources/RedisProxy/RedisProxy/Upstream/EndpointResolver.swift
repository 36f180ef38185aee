import NIOCore
import NIOPosix
import Redis

/// Keeps the addresses behind the names of a role up to date: one look-up per role at one time, and
/// nobody waits for it longer than makes sense.
final class EndpointResolver {
  /// For so long a new answer is worth waiting for while there is an old one.
  static let staleWaitLimit = TimeAmount.seconds(2)

  /// Calls back once, whoever comes first.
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

  /// Finds the addresses of each name.
  typealias Resolver = ([RedisAddress], any EventLoop) -> EventLoopFuture<[[SocketAddress]]>

  /// Asks the system, on a thread that may be blocked.
  var lookUp: Resolver = { names, eventLoop in
    NIOThreadPool.singleton.runIfActive(eventLoop: eventLoop) {
      names.map { EndpointSet.resolve($0.host, port: $0.port) }
    }
  }

  private unowned let worker: ProxyWorker
  private var waiting: [UpstreamRole: [Waiter]] = [:]

  init(_ worker: ProxyWorker) { self.worker = worker }

  /// Calls back when the addresses are known as of now, or as well as can be had in time.
  func refresh(_ role: UpstreamRole, until deadline: NIODeadline, _ done: @escaping () -> Void) {
    guard let servers = worker.endpoints[role], !servers.isFresh(at: worker.now) else {
      return done()
    }
    let waiter = Waiter(done)
    let limit =
      servers.addresses.isEmpty ? deadline : min(deadline, worker.now + Self.staleWaitLimit)
    waiter.timer = worker.eventLoop.assumeIsolated().scheduleTask(deadline: limit) { waiter.run() }
    let isInFlight = waiting[role] != nil
    waiting[role, default: []].append(waiter)
    guard !isInFlight else { return }
    resolve(servers.names, for: role)
  }

  private func resolve(_ names: [RedisAddress], for role: UpstreamRole) {
    lookUp(names, worker.eventLoop).assumeIsolated().whenComplete { [self] result in
      // The sentinels may have named other servers in the meantime.
      if let servers = worker.endpoints[role], servers.names != names {
        if !servers.isFresh(at: worker.now) { return resolve(servers.names, for: role) }
      } else {
        worker.endpoints[role]?.update((try? result.get()) ?? [], at: worker.now)
      }
      let waiters = waiting.removeValue(forKey: role) ?? []
      for waiter in waiters { waiter.run() }
    }
  }
}
