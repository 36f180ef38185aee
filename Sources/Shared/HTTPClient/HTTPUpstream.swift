import Core
package import NIOCore
import NIOPosix
package import NIOSSL

/// A client for one server over HTTP/1.1, with connections that are kept and used again.
///
/// Each event loop has connections of its own. A task that runs on one of them (see
/// `EventLoopTaskExecutor`) is served without a change of thread; tasks elsewhere use those of
/// the first. Bodies stream both ways with back-pressure, and each wait has an end.
package final class HTTPUpstream: Sendable {
  package let configuration: HTTPUpstreamConfiguration
  /// Whom the connections trust, for others to the same server; nil without TLS.
  package let tls: NIOSSLContext?
  private let pools: EventLoopLanes<ConnectionPool>

  /// - Throws: ``HTTPUpstreamError`` (`configuration`) if the authorities cannot be read.
  package init(
    configuration: HTTPUpstreamConfiguration, eventLoopGroup: any EventLoopGroup
  ) throws(HTTPUpstreamError) {
    self.configuration = configuration
    let connector = try HTTPConnector(configuration)
    tls = connector.tls
    pools = EventLoopLanes(
      eventLoopGroup.makeIterator().map { eventLoop in
        (eventLoop, ConnectionPool(connector, on: eventLoop))
      })
  }

  /// Sends a request; returns when the head of its answer is there.
  ///
  /// - Parameter source: gives the body if that is a stream. Not asked any more once the answer has
  ///   come: it may come before the whole body was sent.
  package func send(
    _ request: HTTPUpstreamRequest, from source: (any HTTPUpstreamSource)? = nil
  ) async throws(HTTPUpstreamError) -> HTTPUpstreamResponse {
    let pool = pools[pools.current]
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

  /// Closes connections that have nothing to do; those in use close when they have done it. Requests
  /// that come later fail.
  package func shutDown() {
    for pool in pools.all { pool.shutDown() }
  }

  /// Like ``shutDown()``, and ends what is under way: requests fail with `shutDown`, also in the
  /// middle of their answers.
  package func abort() {
    for pool in pools.all { pool.abort() }
  }

  /// Connections of all event loops, for tests and gauges.
  package func connectionCount() async -> Int {
    var count = 0
    for pool in pools.all { count += await pool.connectionCount() }
    return count
  }
}
