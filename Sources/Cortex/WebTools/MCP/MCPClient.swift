import Core
package import HTTPClient
package import JSON
package import NIOCore
import NIOHTTP1
import Synchronization

/// A client of one remote server of the Model Context Protocol, for any number of calls at once.
///
/// It begins a session when it first needs one, and again when the server has forgotten it.
package final class MCPClient: Sendable {
  private enum State: Sendable {
    case idle
    case connecting
    case open(MCPSession)
    case failed(MCPError)
    case closed
  }

  package let server: MCPServer
  private let transport: MCPTransport
  private let state = Observed(State.idle)
  private let toolCache = Mutex(ToolListCache())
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
    configuration.bodyIdleTimeout = max(server.timeout, server.controlTimeout) + .seconds(1)
    // A message that was cut is no JSON, so its end needs no other proof.
    configuration.takesBodiesOfUnknownLength = true
    transport = MCPTransport(
      server: server,
      upstream: try HTTPUpstream(configuration: configuration, eventLoopGroup: eventLoopGroup),
      timers: eventLoopGroup)
  }

  /// Ends the session and what is under way on it. Calls that come later fail.
  package func close() async {
    let session = state.update { state -> MCPSession? in
      defer { state = .closed }
      return if case .open(let session) = state { session } else { nil }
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
  private func request(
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
      if [.cancelled, .timedOut].contains(error.kind) {
        sendCancellation(exchange.id, on: session)
      }
      throw error
    }
  }

  private func exchange(
    on session: MCPSession?, at address: WebAddress, within limit: Duration
  ) -> MCPExchange {
    MCPExchange(
      transport: transport, session: session, address: address,
      id: lastID.add(1, ordering: .relaxed).newValue, deadline: .now() + TimeAmount(limit)
    ) { [weak self] in
      self?.toolCache.withLock { $0.invalidate() }
    }
  }

  // MARK: Sessions

  private static let notificationTimeout = TimeAmount.seconds(5)
  private static let maximumRedirects = 3

  /// The session that is open, or a new one.
  ///
  /// - Parameter ended: one that does not count any more.
  private func session(after ended: MCPSession? = nil) async throws(MCPError) -> MCPSession {
    let shouldConnect = state.update { state in
      switch state {
      case .open(let session) where session.number == ended?.number: break
      case .idle, .failed: break
      case .open, .connecting, .closed: return false
      }
      state = .connecting
      return true
    }
    // Not a part of this task: others wait for the same session when this one is cancelled. It ends by
    // its own deadlines.
    if shouldConnect { Task { await connect(after: ended) } }
    let outcome: Result<MCPSession, MCPError>
    do {
      outcome = try await state.first { [server] state in
        switch state {
        case .idle, .connecting: nil
        case .open(let session): .success(session)
        case .failed(let error): .failure(error)
        case .closed: .failure(MCPError(.closed, server, "is not in use any more"))
        }
      }
    } catch {
      throw MCPError(.cancelled, server, "nobody waits for the answer any more")
    }
    return try outcome.get()
  }

  private func connect(after ended: MCPSession?) async {
    let outcome: State
    do throws(MCPError) {
      outcome = .open(try await handshake(number: (ended?.number ?? 0) + 1))
    } catch {
      outcome = .failed(error)
    }
    let isWanted = state.update { state in
      if case .closed = state { return false }
      state = outcome
      return true
    }
    if !isWanted, case .open(let session) = outcome { await end(session) }
  }

  /// Agrees with the server on a revision of the protocol
  /// (https://modelcontextprotocol.io/specification/2025-11-25/basic/lifecycle).
  private func handshake(number: Int) async throws(MCPError) -> MCPSession {
    let request = RPCRequest(
      method: "initialize",
      params: [
        "protocolVersion": .string(MCPSession.revisions[0]), "capabilities": [:],
        "clientInfo": ["name": "hippocampus", "version": "1"],
      ])
    var address = server.address
    var redirects = 0
    while true {
      let exchange = exchange(on: nil, at: address, within: server.controlTimeout)
      let response: MCPResponse
      do throws(MCPError) {
        response = try await exchange.run(request.encoded(id: exchange.id))
      } catch {
        // Mostly it is about a slash at the end.
        guard let next = error.redirectTarget, next.origin == address.origin,
          redirects < Self.maximumRedirects
        else { throw error }
        redirects += 1
        address = next
        continue
      }
      let session = try MCPSession(response, from: server, number: number, address: address)
      try await transport.notify(
        RPCRequest.notification("notifications/initialized"), on: session, until: exchange.deadline)
      return session
    }
  }

  /// Tells the server that nobody waits for an answer any more.
  private func sendCancellation(_ id: Int, on session: MCPSession) {
    // Not a part of this task: that is cancelled, and could send nothing. It ends by its own deadline.
    Task { [transport] in
      try? await transport.notify(
        RPCRequest.notification(
          "notifications/cancelled",
          ["requestId": .number(String(id)), "reason": "Nobody waits for the answer any more"]),
        on: session, until: .now() + Self.notificationTimeout)
    }
  }

  /// Tells the server that the session is over. It need not agree.
  private func end(_ session: MCPSession) async {
    guard session.id != nil else { return }
    // Not a part of this task: that may be cancelled already, and could send nothing. It is waited for,
    // and ends by its own deadline.
    await Task { [transport] in
      let response = try? await transport.send(
        .DELETE, to: session.address, on: session, until: .now() + Self.notificationTimeout)
      response?.close()
    }.value
  }

  // MARK: Tool list

  /// Of one list. A server that gives cursors for ever does not keep anybody.
  private static let maximumPages = 64

  /// What the server offers: as it was read a short while ago, unless the server has said since that it
  /// has changed.
  package func tools() async throws(MCPError) -> MCPToolList {
    let (known, generation) = toolCache.withLock {
      ($0.current(lifetime: server.listLifetime), $0.generation)
    }
    if let known { return known }
    let list = try await readTools()
    toolCache.withLock { $0.keep(list, generation: generation) }
    return list
  }

  /// Reads page after page (https://modelcontextprotocol.io/specification/2025-11-25/server/utilities/pagination).
  private func readTools() async throws(MCPError) -> MCPToolList {
    guard try await session().offersTools else {
      return MCPToolList(leftOut: ["all: the server says that it has no tools"])
    }
    var reader = ToolListReader(server)
    var cursor: String?
    for _ in 0..<Self.maximumPages {
      let request = RPCRequest(
        method: "tools/list", params: cursor.map { ["cursor": .string($0)] })
      let page = try await self.request(request, within: server.controlTimeout)
      do throws(JSONError) {
        for entry in try page.field("tools")?.elements ?? [] { reader.add(entry) }
        let next = try page.field("nextCursor")?.string
        guard let next, !next.isEmpty, next != cursor, !reader.isFull else {
          return reader.list(for: self)
        }
        cursor = next
      } catch {
        throw MCPError(.malformed, server, "sends a list that cannot be read", cause: error)
      }
    }
    return reader.list(for: self)
  }
}

/// The tools of a server that are offered, and why others are not.
package struct MCPToolList: Sendable {
  package var tools: [MCPTool] = []
  /// In words for whoever runs this process.
  package var leftOut: [String] = []
}

/// The list of tools as it was last read, and whether it still holds.
private struct ToolListCache: Sendable {
  private var list: (tools: MCPToolList, readAt: NIODeadline, generation: Int)?
  /// How often the server has said that its tools have changed.
  private(set) var generation = 0

  mutating func invalidate() { generation += 1 }

  /// - Parameter change: the count from before it was read, since it may change meanwhile.
  mutating func keep(_ tools: MCPToolList, generation: Int) { list = (tools, .now(), generation) }

  func current(lifetime: Duration) -> MCPToolList? {
    guard let list, list.generation == generation, .now() - list.readAt < TimeAmount(lifetime)
    else {
      return nil
    }
    return list.tools
  }
}
