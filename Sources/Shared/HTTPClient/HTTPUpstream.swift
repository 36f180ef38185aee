import Core
package import NIOCore
import NIOPosix
package import NIOSSL

/// An HTTP/1.1 client for one server, with connection pooling. It does not follow redirects.
///
/// Each event loop has its own pool. A task that runs on an event loop (see
/// `EventLoopTaskExecutor`) uses that pool without a thread hop; other tasks use the first pool.
/// Bodies stream in both directions with backpressure, and every wait has a timeout.
package final class HTTPUpstream: Sendable {
  package let configuration: HTTPUpstreamConfiguration
  /// The TLS context, for other connections to the same server; `nil` without TLS.
  package let tls: NIOSSLContext?
  private let pools: PerEventLoop<ConnectionPool>

  /// - Throws: An error of kind `configuration` if the certificates cannot be loaded.
  package init(
    configuration: HTTPUpstreamConfiguration, eventLoopGroup: any EventLoopGroup
  ) throws(HTTPUpstreamError) {
    self.configuration = configuration
    let connector = try HTTPConnector(configuration)
    tls = connector.context
    pools = PerEventLoop(
      eventLoopGroup.makeIterator().map { eventLoop in
        (eventLoop, ConnectionPool(connector, on: eventLoop))
      })
  }

  /// Sends a request and returns when the response head has arrived.
  ///
  /// - Parameters:
  ///   - request: The request. Its headers are sent without validation.
  ///   - source: Provides a streamed body. It is no longer read once the response has begun, which
  ///     may be before the whole body is sent.
  package func send(
    _ request: HTTPUpstreamRequest, from source: (any HTTPBodySource)? = nil
  ) async throws(HTTPUpstreamError) -> HTTPUpstreamResponse {
    let pool = pools[pools.currentIndex]
    let exchange = ClientExchange(request, pool: pool, limit: configuration.bufferBytes)
    pool.submit(exchange)
    do throws(HTTPUpstreamError) {
      if case .stream = request.body { try await exchange.send(from: source) }
      return HTTPUpstreamResponse(try await exchange.responseHead(), exchange)
    } catch {
      exchange.abandon()
      throw error
    }
  }

  /// Closes idle connections now and the others after their response. Later requests fail.
  package func shutDown() {
    for pool in pools.all { pool.shutDown() }
  }

  /// Like ``shutDown()``, but also fails the requests and responses in flight.
  package func abort() {
    for pool in pools.all { pool.abort() }
  }

  /// The number of open connections on all event loops.
  package func connectionCount() async -> Int {
    var count = 0
    for pool in pools.all { count += await pool.connectionCount() }
    return count
  }
}
