import Core
import HummingbirdCore
import HummingbirdHTTP2
import HummingbirdTLS
import Logging
import NIOCore
import NIOPosix
import NIOSSL
import ServiceKit
import ServiceLifecycle
import TLS

/// The admission webhook's HTTPS server. If a response cannot be delivered, it releases the claim:
/// the lock or permit that was acquired for the Pod.
struct AdmissionServer: Service {
  private let server: any Service
  private let address: ListenAddress
  private let isListening = Observed(false)

  /// Further connections wait until others close. An API server uses only a few.
  private static let connectionLimit = 1024
  /// Long, because the API server reuses its connections.
  private static let idleTimeout = TimeAmount.seconds(120)

  init(
    configuration: WebhookConfiguration, certificates: ServingCertificates,
    endpoint: WebhookEndpoint, logger: Logger
  ) throws(FatalError) {
    let isHTTP2Enabled = configuration.isHTTP2Enabled
    let tls = try certificates.serverConfiguration(
      clientCAFile: configuration.clientCAFile,
      applicationProtocols: isHTTP2Enabled ? ["h2", "http/1.1"] : ["http/1.1"])
    var serverLogger = logger
    // Do not log dropped connections.
    serverLogger.logLevel = max(logger.logLevel, .warning)
    do {
      let http1 = HTTP1Channel.Configuration(idleTimeout: Self.idleTimeout)
      let respond: HTTPChannelHandler.Responder = { request, writer, _ in
        let reply = await endpoint.respond(to: request)
        do {
          try await writer.write(response: reply.response.head, body: reply.response.body)
        } catch {
          endpoint.releaseClaim(of: reply)
          throw error
        }
      }
      if isHTTP2Enabled {
        let channel = try HTTP2UpgradeChannel(
          tlsConfiguration: tls,
          configuration: .init(idleTimeout: .seconds(120), streamConfiguration: http1),
          responder: respond)
        server = Self.server(channel, configuration, isListening, serverLogger)
      } else {
        let channel = try TLSChannel(
          WriteCoalescingChannel(HTTP1Channel(responder: respond, configuration: http1)),
          tlsConfiguration: tls)
        server = Self.server(channel, configuration, isListening, serverLogger)
      }
    } catch {
      throw FatalError("the admission server cannot be set up: \(error)", cause: error)
    }
    address = ListenAddress.tcp(host: configuration.host, port: configuration.port)
  }

  private static func server(
    _ channel: some ServerChildChannel, _ configuration: WebhookConfiguration,
    _ isListening: Observed<Bool>, _ logger: Logger
  ) -> any Service {
    let group = MultiThreadedEventLoopGroup.singleton
    return EventLoopPinnedChannel(channel, executors: EventLoopTaskExecutors(group)).server(
      configuration: ServerConfiguration(
        address: .hostname(configuration.host, port: configuration.port),
        availableConnectionsDelegate: MaximumAvailableConnections(connectionLimit)),
      onServerRunning: { channel in
        isListening.update { $0 = true }
        let address = channel.localAddress.map { "\($0)" } ?? ""
        logger.notice("Serving admission", metadata: ["address": "\(address)"])
      }, eventLoopGroup: group, logger: logger)
  }

  /// Healthy once the port is bound, which can be later than the first probe.
  var healthCheck: HealthCheck {
    HealthCheck("admission") { isListening.current ? .healthy : .unhealthy("not listening yet") }
  }

  func run() async throws {
    do {
      try await server.run()
    } catch let error as IOError where error.errnoCode == EADDRINUSE {
      throw FatalError(
        "\(address) is in use: stop what listens there or choose another --port",
        code: .addressInUse, cause: error)
    } catch let error as IOError {
      throw FatalError(
        "\(address) cannot be bound (\(error)): choose another --host or --port",
        code: .addressUnavailable, cause: error)
    }
  }
}
