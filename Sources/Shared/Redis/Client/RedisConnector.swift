import NIOCore
import NIOPosix
import NIOSSL

/// Makes one attempt to connect to Redis: TCP, TLS and the handshake, under one deadline.
struct RedisConnector: Sendable {
  var configuration: RedisConfiguration
  let dispatcher: CommandDispatcher

  /// Returns a connection that is already sending queued commands. Cancellation ends the attempt.
  func connect() async throws(RedisError) -> RedisSession {
    let address = configuration.address
    var configuration = configuration
    configuration.credentials = try address.login(fallback: configuration.credentials)
    let tls = try makeTLS()
    let timeout = TimeAmount(configuration.connectTimeout)
    let deadline = dispatcher.eventLoop.now + timeout
    let ready = dispatcher.eventLoop.makePromise(of: RedisSession.self)
    let connecting = open(timeout: timeout).flatMapThrowing { [configuration] channel in
      let pipeline = channel.pipeline.syncOperations
      do {
        if let tls {
          try pipeline.addHandler(
            NIOSSLClientHandler(context: tls.context, serverHostname: tls.name))
        }
        try pipeline.addHandler(
          RedisChannelHandler(
            configuration: configuration, dispatcher: dispatcher, ready: ready, deadline: deadline))
      } catch {
        channel.close(promise: nil)
        throw error
      }
      return channel
    }
    connecting.whenFailure { ready.fail($0) }
    do {
      return try await withTaskCancellationHandler {
        try await ready.futureResult.get()
      } onCancel: {
        // Does nothing if the attempt is over.
        ready.fail(CancellationError())
      }
    } catch {
      connecting.whenSuccess { $0.close(promise: nil) }
      throw ConnectionErrors.describe(error, address: address)
    }
  }

  /// Remembers that the address has led to a replica, so that its successor needs proof.
  mutating func learn(from failure: RedisError) {
    guard failure.kind == .server(code: ServerRequirement.replicaCode),
      case .originalPrimary = configuration.requirement
    else { return }
    configuration.requirement = .originalPrimary(needsProof: true)
  }

  private func open(timeout: TimeAmount) -> EventLoopFuture<any Channel> {
    let address = configuration.address
    let bootstrap = ClientBootstrap(group: dispatcher.eventLoop)
      .connectTimeout(timeout)
      .channelOption(.socketOption(.so_keepalive), value: 1)
    if let literal = try? SocketAddress(ipAddress: address.host, port: address.port) {
      return bootstrap.connect(to: literal)
    }
    return bootstrap.connect(host: address.host, port: address.port)
  }

  private func makeTLS() throws(RedisError) -> (context: NIOSSLContext, name: String?)? {
    guard let tls = configuration.address.tls(fallback: configuration.tls) else { return nil }
    let address = configuration.address
    return (try tls.makeContext(address: address), try tls.verifiedName(address: address))
  }
}
