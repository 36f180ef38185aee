import Core
package import NIOCore
package import Redis

/// Opens the proxy's connections to Redis on one event loop: DNS, TCP, TLS, the handshake and a
/// check that the server has the expected role (primary or replica).
package final class UpstreamConnector {
  private struct Attempt {
    let key: UpstreamKey
    let deadline: NIODeadline
    let completion: (UpstreamResult) -> Void
    var failure = UpstreamFailure.unreachable("the connect timeout has passed")
  }

  /// The timeout of an attempt when the next one may reach a better server.
  private static let failoverTimeout = TimeAmount.seconds(2)

  private unowned let manager: UpstreamManager
  private let tlsCache = TLSContextCache()

  init(_ manager: UpstreamManager) { self.manager = manager }

  /// Tries the addresses of the key's role in turn, and calls `completion` once.
  ///
  /// - Parameters:
  ///   - excluded: Addresses to skip, for example because they already have a connection.
  ///   - deadline: Includes name resolution. The default is the connect timeout from now.
  package func open(
    _ key: UpstreamKey, avoiding excluded: [SocketAddress] = [],
    until deadline: NIODeadline? = nil, _ completion: @escaping (UpstreamResult) -> Void
  ) {
    let deadline = deadline ?? manager.now + manager.options.connectTimeout
    manager.resolver.refresh(key.role, until: deadline) { [self, manager] in
      let restart: () -> Void = { [self] in
        open(key, avoiding: excluded, until: deadline, completion)
      }
      if manager.topology?.postpone(key.role, until: deadline, resume: restart) == true { return }
      let generation = manager.generation
      let attempt = Attempt(key: key, deadline: deadline) { result in
        if key.role == .primary, generation != manager.generation {
          // The primary has changed in the meantime.
          try? result.get().close()
          return restart()
        }
        manager.topology?.record(result, for: key.role)
        manager.credentialsMonitor.record(result, for: key)
        completion(result)
      }
      let addresses = (manager.topology?.candidates(for: key.role) ?? []).filter {
        !excluded.contains($0)
      }
      guard !addresses.isEmpty else {
        return attempt.completion(.failure(noAddress(for: key.role)))
      }
      tryNext(attempt, addresses[...])
    }
  }

  /// Returns the credentials with which `identity` logs in to `configuredAddress`.
  package func credentials(of identity: ClientIdentity, at configuredAddress: RedisAddress?)
    -> RedisCredentials?
  {
    switch identity {
    case .client(let credentials): credentials
    case .proxy: manager.credentialsMonitor.credentials.current(at: configuredAddress)
    }
  }

  /// Returns the TLS settings for `configuredAddress`, or nil for plain TCP.
  package func tls(for configuredAddress: RedisAddress?) throws -> UpstreamTLS? {
    var name = configuredAddress
    // The nodes of a cluster often announce IP addresses, but have a certificate for its name.
    if manager.isCluster, name.flatMap({ IPAddress($0.host) }) != nil {
      name = manager.options.addresses(.primary).first
    }
    return try tlsCache.settings(for: name, tls: manager.options.security.tls(for: name))
  }

  package func handshake(for key: UpstreamKey, at address: RedisAddress?) -> UpstreamHandshake {
    func login(as identity: ClientIdentity) -> [RESPCommand] {
      credentials(of: identity, at: address).map { [$0.authCommand] } ?? []
    }
    var setup = login(as: key.selectedBy ?? key.identity)
    if key.database != 0 { setup.append(RESPCommand("SELECT", .integer(Int64(key.database)))) }
    if key.selectedBy != nil { setup += login(as: key.identity) }
    return UpstreamHandshake(
      version: key.version, setup: setup, checksReplicationLink: key.role == .reader)
  }

  private func noAddress(for role: UpstreamRole) -> UpstreamFailure {
    guard let servers = manager.endpoints[role], !servers.configuredAddresses.isEmpty else {
      return .unreachable("no sentinel has reported a \(role.name)")
    }
    guard servers.addresses.isEmpty else { return .unreachable("no other server can be used") }
    return .unreachable(
      "\(servers.configuredAddresses.map(\.host).joined(separator: ", ")) cannot be resolved")
  }

  private func tryNext(_ attempt: Attempt, _ addresses: ArraySlice<SocketAddress>) {
    guard let address = addresses.first, manager.now < attempt.deadline, !manager.isClosed else {
      manager.metrics.connectFailures += 1
      return attempt.completion(.failure(attempt.failure))
    }
    let role = attempt.key.role
    let share = (attempt.deadline - manager.now).nanoseconds / Int64(addresses.count)
    var timeout = max(TimeAmount.nanoseconds(share), .milliseconds(100))
    if manager.isPrimarySilent || manager.isCluster {
      timeout = min(timeout, Self.failoverTimeout)
    }
    connect(attempt, to: address, timeout: timeout) { [self] result in
      let reason: String
      switch result {
      case .success(let upstream):
        if upstream.serverInfo.isCluster {
          manager.topology?.foundCluster(as: attempt.key.identity)
        }
        let status = upstream.serverInfo.status
        guard let rejection = manager.topology?.rejectionReason(for: status, at: address, as: role)
        else {
          manager.endpoints[role]?.succeeded(address)
          manager.metrics.connects += 1
          return attempt.completion(result)
        }
        upstream.close()
        reason = rejection
      case .failure(.refused(let error)) where !error.hasPrefix("LOADING"):
        return attempt.completion(result)
      case .failure(let failure):
        reason = failure.reason
      }
      manager.endpoints[role]?.failed(address, at: manager.now)
      var next = attempt
      next.failure = .unreachable("\(address.text): \(reason)")
      tryNext(next, addresses.dropFirst())
    }
  }

  private func connect(
    _ attempt: Attempt, to address: SocketAddress, timeout: TimeAmount,
    _ completion: @escaping (UpstreamResult) -> Void
  ) {
    let key = attempt.key
    let name = manager.endpoints[key.role]?.configuredAddress(of: address)
    // Loading the system's CAs is slow, so it happens before the timeout starts.
    let tls = Result { try self.tls(for: name) }
    var handshake = handshake(for: key, at: name)
    handshake.asksForRunID = key.role == .primary && manager.topology?.followsAddress == true
    let opening = RequestConnection(
      to: NodeAddress(address), key: key, handshake: handshake, manager: manager)
    let timer = manager.eventLoop.assumeIsolated().scheduleTask(in: timeout) {
      opening.close(.unreachable("no response within \(timeout.nanoseconds / 1_000_000) ms"))
    }
    opening.onClose = { failure, _ in
      timer.cancel()
      completion(.failure(failure ?? .unreachable("the connection was closed")))
    }
    opening.onOpen = { [manager] info in
      let upstream = UpstreamConnection(key: key, manager: manager, address: address, info: info)
      guard (try? opening.handOver(to: upstream)) != nil else { return opening.close() }
      timer.cancel()
      completion(.success(upstream))
    }
    opening.open([address], tls: tls, timeout: timeout)
  }

  /// Returns when a connection that is opened now reaches its jittered maximum lifetime.
  func retirementTime() -> NIODeadline {
    let lifetime = manager.options.maximumLifetime
    guard lifetime > .zero else { return .distantFuture }
    let factor = Double.random(in: 0.9...1.1)
    return manager.now + .nanoseconds(Int64(Double(lifetime.nanoseconds) * factor))
  }
}
