import Core
package import HTTPClient
package import JSON
package import NIOCore
import Synchronization

/// A client of one remote server of the Model Context Protocol, for any number of calls at once.
///
/// It begins a session when it first needs one, and again when the server has forgotten it.
package final class MCPClient: Sendable {
  enum Stage: Sendable {
    case absent
    case beginning
    case open(MCPSession)
    case failed(MCPError)
    case closed
  }

  package let server: MCPServer
  let transport: MCPTransport
  let stage = Observed(Stage.absent)
  let listing = Mutex(ToolListing())
  private let lastID = Atomic(0)

  /// - Parameter proxy: for a server on `https`.
  /// - Throws: ``HTTPUpstreamError`` (`configuration`) if the authorities cannot be read.
  package init(
    _ server: MCPServer, proxy: HTTPProxy? = nil, eventLoopGroup: any EventLoopGroup
  ) throws(HTTPUpstreamError) {
    self.server = server
    var configuration = HTTPUpstreamConfiguration(
      origin: server.address.origin, authorityFile: server.authorityFile)
    configuration.proxy = proxy
    configuration.connectTimeout = .seconds(10)
    // A tool that works may be silent. What ends its call is the time for all of it.
    configuration.bodyIdleTimeout = max(server.timeout, server.choreTimeout) + .seconds(1)
    // A message that was cut is no JSON, so its end needs no other proof.
    configuration.takesBodiesOfUnknownLength = true
    transport = MCPTransport(
      server: server,
      upstream: try HTTPUpstream(configuration: configuration, eventLoopGroup: eventLoopGroup),
      timers: eventLoopGroup)
  }

  /// Ends the session and what is under way on it. Calls that come later fail.
  package func close() async {
    let session = stage.update { stage -> MCPSession? in
      defer { stage = .closed }
      return if case .open(let session) = stage { session } else { nil }
    }
    if let session { await end(session) }
    transport.upstream.abort()
  }

  /// Calls a tool (https://modelcontextprotocol.io/specification/2025-11-25/server/tools).
  ///
  /// Never sent twice, unless the server cannot have acted on it. When the task is cancelled, the server
  /// is told.
  ///
  /// - Parameters:
  ///   - tool: by the server's name for it.
  ///   - progress: told what the server says of how far it is.
  /// - Returns: the result as it came, which may be that the tool has failed (`isError`).
  package func call(
    _ tool: String, _ arguments: JSONValue, progress: (String) -> Void = { _ in }
  ) async throws(MCPError) -> JSONNode {
    try await request(
      RPCRequest(
        method: "tools/call", params: ["name": .string(tool), "arguments": arguments],
        wantsProgress: true),
      within: server.timeout, progress: progress)
  }

  /// Sends a request on the session, and once more on a new one if the server has ended that.
  func request(
    _ request: RPCRequest, within limit: Duration, progress: (String) -> Void = { _ in }
  ) async throws(MCPError) -> JSONNode {
    let session = try await session()
    do throws(MCPError) {
      return try await send(request, on: session, within: limit, progress)
    } catch {
      guard error.kind == .sessionEnded else { throw error }
      return try await send(
        request, on: try await self.session(after: session), within: limit, progress)
    }
  }

  private func send(
    _ request: RPCRequest, on session: MCPSession, within limit: Duration,
    _ progress: (String) -> Void
  ) async throws(MCPError) -> JSONNode {
    let exchange = exchange(on: session, at: session.address, within: limit)
    do throws(MCPError) {
      return try await exchange.run(request.encoded(id: exchange.id), progress: progress).result
    } catch {
      if [.cancelled, .timedOut].contains(error.kind) { giveUp(exchange.id, on: session) }
      throw error
    }
  }

  func exchange(
    on session: MCPSession?, at address: WebAddress, within limit: Duration
  ) -> MCPExchange {
    MCPExchange(
      transport: transport, session: session, address: address,
      id: lastID.add(1, ordering: .relaxed).newValue, deadline: .now() + TimeAmount(limit)
    ) { [weak self] in
      self?.listing.withLock { $0.noteChange() }
    }
  }
}
