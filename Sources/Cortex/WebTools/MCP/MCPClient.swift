import Core
package import HTTPClient
package import JSON
package import NIOCore
import NIOHTTP1
import Synchronization

/// A client for one remote Model Context Protocol (MCP) server. It supports concurrent calls.
///
/// It opens a session on first use, and a new one when the server has dropped it.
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
  private let lastRequestID = Atomic(0)

  /// `proxy` applies to `https` servers. Throws if the CA file cannot be read.
  package init(
    _ server: MCPServer, proxy: HTTPProxy? = nil, eventLoopGroup: any EventLoopGroup
  ) throws(HTTPUpstreamError) {
    self.server = server
    var configuration = HTTPUpstreamConfiguration(origin: server.address.origin)
    configuration.proxy = proxy
    configuration.connectTimeout = .seconds(10)
    // A running tool may send nothing, so only the overall timeout should end its call.
    configuration.bodyIdleTimeout = max(server.timeout, server.controlTimeout) + .seconds(1)
    // A truncated message is invalid JSON, so truncation is detected without a length.
    configuration.allowsCloseDelimitedBodies = true
    transport = MCPTransport(
      server: server,
      upstream: try HTTPUpstream(configuration: configuration, eventLoopGroup: eventLoopGroup),
      timers: eventLoopGroup)
  }

  /// Ends the session and aborts calls in flight. Later calls fail.
  package func close() async {
    let session = state.update { state -> MCPSession? in
      defer { state = .closed }
      return if case .open(let session) = state { session } else { nil }
    }
    if let session { await end(session) }
    transport.upstream.abort()
  }

  /// Calls a tool by its name on the server
  /// (https://modelcontextprotocol.io/specification/2025-11-25/server/tools).
  ///
  /// The call is retried only if the server cannot have run it. If the task is cancelled, the
  /// server is notified. `progress` receives the server's progress notifications.
  ///
  /// - Returns: The raw result, which may report a tool failure in `isError`.
  package func call(
    _ tool: String, _ arguments: JSONValue, progress: (String) -> Void = { _ in }
  ) async throws(MCPError) -> JSONNode {
    try await request(
      RPCRequest(
        method: "tools/call", params: ["name": .string(tool), "arguments": arguments],
        wantsProgress: true),
      within: server.timeout, progress: progress)
  }

  /// Sends a request. If the session has ended, retries once on a new one.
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
      id: lastRequestID.add(1, ordering: .relaxed).newValue, deadline: .now() + TimeAmount(limit)
    ) { [weak self] in
      self?.toolCache.withLock { $0.invalidate() }
    }
  }

  // MARK: Sessions

  private static let notificationTimeout = TimeAmount.seconds(5)
  private static let maximumRedirects = 3

  /// Returns the open session, or opens one. `ended` is a session to replace.
  private func session(after ended: MCPSession? = nil) async throws(MCPError) -> MCPSession {
    let shouldConnect = state.update { state in
      switch state {
      case .open(let session) where session.sequenceNumber == ended?.sequenceNumber: break
      case .idle, .failed: break
      case .open, .connecting, .closed: return false
      }
      state = .connecting
      return true
    }
    // Unstructured, because other callers wait for the same session. It has its own deadlines.
    if shouldConnect { Task { await connect(after: ended) } }
    let outcome: Result<MCPSession, MCPError>
    do {
      outcome = try await state.first { [server] state in
        switch state {
        case .idle, .connecting: nil
        case .open(let session): .success(session)
        case .failed(let error): .failure(error)
        case .closed: .failure(MCPError(.closed, server, "the client is closed"))
        }
      }
    } catch {
      throw MCPError(.cancelled, server, "the request was cancelled")
    }
    return try outcome.get()
  }

  private func connect(after ended: MCPSession?) async {
    let outcome: State
    do throws(MCPError) {
      outcome = .open(try await handshake(sequenceNumber: (ended?.sequenceNumber ?? 0) + 1))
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

  /// Negotiates the protocol revision
  /// (https://modelcontextprotocol.io/specification/2025-11-25/basic/lifecycle).
  private func handshake(sequenceNumber: Int) async throws(MCPError) -> MCPSession {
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
        // Follow same-origin redirects, which usually add or remove a trailing slash.
        guard let next = error.redirectTarget, next.origin == address.origin,
          redirects < Self.maximumRedirects
        else { throw error }
        redirects += 1
        address = next
        continue
      }
      let session = try MCPSession(
        response, from: server, sequenceNumber: sequenceNumber, address: address)
      try await transport.notify(
        RPCRequest.notification("notifications/initialized"), on: session, until: exchange.deadline)
      return session
    }
  }

  /// Notifies the server that a request is cancelled.
  private func sendCancellation(_ id: Int, on session: MCPSession) {
    // Unstructured, because a cancelled task cannot send. It has its own deadline.
    Task { [transport] in
      try? await transport.notify(
        RPCRequest.notification(
          "notifications/cancelled",
          ["requestId": .number(String(id)), "reason": "The request was cancelled"]),
        on: session, until: .now() + Self.notificationTimeout)
    }
  }

  /// Asks the server to end the session, and ignores the response.
  private func end(_ session: MCPSession) async {
    guard session.id != nil else { return }
    // Unstructured, because the caller may be cancelled. It is awaited and has its own deadline.
    await Task { [transport] in
      let response = try? await transport.send(
        .DELETE, to: session.address, on: session, until: .now() + Self.notificationTimeout)
      response?.close()
    }.value
  }

  // MARK: Tool list

  /// Stops a server that returns cursors forever.
  private static let maximumPages = 64

  /// Returns the server's tools. The list is cached until it expires or the server reports a
  /// change.
  package func tools() async throws(MCPError) -> MCPToolList {
    let (cached, generation) = toolCache.withLock {
      ($0.current(ttl: server.listLifetime), $0.generation)
    }
    if let cached { return cached }
    let list = try await readTools()
    toolCache.withLock { $0.store(list, generation: generation) }
    return list
  }

  /// Fetches the pages of the tool list
  /// (https://modelcontextprotocol.io/specification/2025-11-25/server/utilities/pagination).
  private func readTools() async throws(MCPError) -> MCPToolList {
    let session = try await session()
    guard session.offersTools else {
      return MCPToolList(skipped: ["all tools: the server does not declare the tools capability"])
    }
    var reader = ToolListReader(server, instructions: session.instructions)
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
        throw MCPError(.malformed, server, "sent an invalid tool list", cause: error)
      }
    }
    return reader.list(for: self)
  }
}

/// The usable tools of a server.
package struct MCPToolList: Sendable {
  package var tools: [MCPTool] = []
  /// Log messages that explain why other tools were skipped.
  package var skipped: [String] = []
}

/// The most recently fetched tool list.
private struct ToolListCache: Sendable {
  private var list: (tools: MCPToolList, readAt: NIODeadline, generation: Int)?
  /// The number of change notifications received.
  private(set) var generation = 0

  mutating func invalidate() { generation += 1 }

  /// Pass the `generation` from before the fetch, so that a concurrent change invalidates the list.
  mutating func store(_ tools: MCPToolList, generation: Int) { list = (tools, .now(), generation) }

  func current(ttl: Duration) -> MCPToolList? {
    guard let list, list.generation == generation, .now() - list.readAt < TimeAmount(ttl)
    else {
      return nil
    }
    return list.tools
  }
}
