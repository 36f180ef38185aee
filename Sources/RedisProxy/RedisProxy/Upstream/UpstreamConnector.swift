import Core
import NIOCore
import NIOSSL
import Redis

/// Opens the proxy's connections to Redis on one event loop: DNS, TCP, TLS, the handshake and a
/// check that the server has the expected role (primary or replica).
final class UpstreamConnector {
  private struct Attempt {
    let key: UpstreamKey
    let loadsCommandTable: Bool
    let deadline: NIODeadline
    let completion: (UpstreamResult) -> Void
    var failure = UpstreamFailure.unreachable("the connect timeout has passed")
  }

  /// The timeout of an attempt when the next one may reach a better server.
  private static let failoverTimeout = TimeAmount.seconds(2)

  private unowned let worker: ProxyWorker
  private let tlsCache = TLSContextCache()

  init(_ worker: ProxyWorker) { self.worker = worker }

  /// Tries the addresses of the key's role in turn, and calls `completion` once.
  ///
  /// - Parameters:
  ///   - excluded: Addresses to skip, for example because they already have a connection.
  ///   - loadsCommandTable: Whether to load the server's command table.
  ///   - deadline: Includes name resolution. The default is the connect timeout from now.
  func open(
    _ key: UpstreamKey, avoiding excluded: [SocketAddress] = [], loadsCommandTable: Bool = false,
    until deadline: NIODeadline? = nil, _ completion: @escaping (UpstreamResult) -> Void
  ) {
    let deadline = deadline ?? worker.now + worker.options.connectTimeout
    worker.resolver.refresh(key.role, until: deadline) { [self, worker] in
      let restart: () -> Void = { [self] in
        open(
          key, avoiding: excluded, loadsCommandTable: loadsCommandTable, until: deadline, completion
        )
      }
      let monitor = worker.monitor
      if monitor.postpone(key.role, until: deadline, resume: restart) { return }
      let generation = monitor.generation
      let attempt = Attempt(key: key, loadsCommandTable: loadsCommandTable, deadline: deadline) {
        result in
        if key.role == .primary, generation != monitor.generation {
          // The primary has changed in the meantime.
          try? result.get().close()
          return restart()
        }
        monitor.record(result, for: key.role)
        worker.credentialsMonitor.record(result, for: key)
        completion(result)
      }
      let addresses = monitor.candidates(for: key.role).filter { !excluded.contains($0) }
      guard !addresses.isEmpty else {
        return attempt.completion(.failure(noAddress(for: key.role)))
      }
      tryNext(attempt, addresses[...])
    }
  }

  /// Returns the credentials with which `identity` logs in to `configuredAddress`.
  func credentials(of identity: ClientIdentity, at configuredAddress: RedisAddress?)
    -> RedisCredentials?
  {
    switch identity {
    case .client(let credentials): credentials
    case .proxy: worker.credentialsMonitor.credentials.current(at: configuredAddress)
    }
  }

  /// Returns the TLS settings for `configuredAddress`, or nil for plain TCP.
  func tls(for configuredAddress: RedisAddress?) throws -> UpstreamTLS? {
    var name = configuredAddress
    // The nodes of a cluster often announce IP addresses, but have a certificate for its name.
    if worker.cluster != nil, name.flatMap({ IPAddress($0.host) }) != nil {
      name = worker.options.addresses(.primary).first
    }
    return try tlsCache.settings(for: name, tls: worker.options.security.tls(for: name))
  }

  func handshake(
    for key: UpstreamKey, at address: RedisAddress?, loadsCommandTable: Bool = false
  ) -> UpstreamHandshake {
    let selection = key.selectedBy.map { identity in
      let select = RESPCommand("SELECT", .integer(Int64(key.database)))
      return credentials(of: identity, at: address).map { [$0.authCommand, select] } ?? [select]
    }
    return UpstreamHandshake(
      version: key.version, database: selection == nil ? key.database : 0,
      credentials: credentials(of: key.identity, at: address), loadsCommandTable: loadsCommandTable,
      checksReplicationLink: key.role == .reader, beforeLogin: selection ?? [])
  }

  /// Connects a socket and installs TLS and a handler in its pipeline.
  ///
  /// - Parameter makeHandler: Returns nil if the channel is no longer needed, which closes it.
  func openChannel(
    to address: SocketAddress, tls: () throws -> UpstreamTLS?, timeout: TimeAmount,
    makeHandler: @escaping (any Channel) -> (any ChannelHandler)?,
    onFailure: @escaping (_ reason: String) -> Void
  ) {
    let settings: UpstreamTLS?
    do {
      settings = try tls()
    } catch {
      return onFailure("\(error)")
    }
    worker.dial(worker.eventLoop, address, timeout).assumeIsolated().whenComplete { result in
      do {
        let channel = try result.get()
        guard let handler = makeHandler(channel) else { return channel.close(promise: nil) }
        let pipeline = channel.pipeline.syncOperations
        if let settings {
          try pipeline.addHandler(
            NIOSSLClientHandler(context: settings.context, serverHostname: settings.serverName))
        }
        try pipeline.addHandler(handler)
      } catch {
        try? result.get().close(promise: nil)
        onFailure(UpstreamFailure.describe(error))
      }
    }
  }

  private func noAddress(for role: UpstreamRole) -> UpstreamFailure {
    guard let servers = worker.endpoints[role], !servers.configuredAddresses.isEmpty else {
      return .unreachable("no sentinel has reported a \(role.name)")
    }
    guard servers.addresses.isEmpty else { return .unreachable("no other server can be used") }
    return .unreachable(
      "\(servers.configuredAddresses.map(\.host).joined(separator: ", ")) cannot be resolved")
  }

  private func tryNext(_ attempt: Attempt, _ addresses: ArraySlice<SocketAddress>) {
    guard let address = addresses.first, worker.now < attempt.deadline, !worker.isClosed else {
      worker.metrics.connectFailures += 1
      return attempt.completion(.failure(attempt.failure))
    }
    let role = attempt.key.role
    let share = (attempt.deadline - worker.now).nanoseconds / Int64(addresses.count)
    var timeout = max(TimeAmount.nanoseconds(share), .milliseconds(100))
    if worker.monitor.isPrimarySilent || worker.cluster != nil {
      timeout = min(timeout, Self.failoverTimeout)
    }
    connect(attempt, to: address, timeout: timeout) { [self] result in
      let reason: String
      switch result {
      case .success(let upstream):
        if upstream.serverInfo.isCluster { worker.foundCluster(as: attempt.key.identity) }
        let status = upstream.serverInfo.status
        guard let rejection = worker.monitor.rejectionReason(for: status, at: address, as: role)
        else {
          worker.endpoints[role]?.succeeded(address)
          worker.connectionOpened(upstream)
          return attempt.completion(result)
        }
        upstream.close()
        reason = rejection
      case .failure(.refused(let error)) where !error.hasPrefix("LOADING"):
        return attempt.completion(result)
      case .failure(let failure):
        reason = failure.reason
      }
      worker.endpoints[role]?.failed(address, at: worker.now)
      var next = attempt
      next.failure = .unreachable("\(address.text): \(reason)")
      tryNext(next, addresses.dropFirst())
    }
  }

  private func connect(
    _ attempt: Attempt, to address: SocketAddress, timeout: TimeAmount,
    _ completion: @escaping (UpstreamResult) -> Void
  ) {
    let (key, eventLoop) = (attempt.key, worker.eventLoop.assumeIsolated())
    let configuredAddress = worker.endpoints[key.role]?.configuredAddress(of: address)
    // Loading the system's CAs is slow, so it happens before the timeout starts.
    let settings = Result { try tls(for: configuredAddress) }
    var isDone = false
    let timer = eventLoop.scheduleTask(in: timeout) {
      guard !exchange(&isDone, with: true) else { return }
      completion(.failure(.unreachable("no response within \(timeout.nanoseconds / 1_000_000) ms")))
    }
    let finish: (UpstreamResult) -> Void = { result in
      timer.cancel()
      if exchange(&isDone, with: true) { try? result.get().close() } else { completion(result) }
    }
    openChannel(to: address, tls: { try settings.get() }, timeout: timeout) { [self] channel in
      let handshake = handshake(
        for: key, at: configuredAddress, loadsCommandTable: attempt.loadsCommandTable)
      let upstream = UpstreamConnection(
        key: key, worker: worker, address: address, retireAt: retirementTime(),
        handshake: handshake, onReady: finish)
      let handshakeTimer = eventLoop.scheduleTask(in: timeout) {
        if !upstream.isOpen { channel.close(promise: nil) }
      }
      channel.closeFuture.assumeIsolated().whenComplete { _ in handshakeTimer.cancel() }
      return upstream
    } onFailure: { reason in
      finish(.failure(.unreachable(reason)))
    }
  }

  /// Returns when a connection that is opened now reaches its jittered maximum lifetime.
  func retirementTime() -> NIODeadline {
    let lifetime = worker.options.maximumLifetime
    guard lifetime > .zero else { return .distantFuture }
    let factor = Double.random(in: 0.9...1.1)
    return worker.now + .nanoseconds(Int64(Double(lifetime.nanoseconds) * factor))
  }
}
