import HTTPClient
import JSON
import NIOCore
import NIOHTTP1
import ServiceKit

/// Sends Model Context Protocol (MCP) messages to a tool server over Streamable HTTP
/// (https://modelcontextprotocol.io/specification/2025-11-25/basic/transports).
struct MCPTransport: Sendable {
  static let eventStream = "text/event-stream"
  private static let maximumErrorBodyBytes = 64 << 10

  let server: MCPServer
  let upstream: HTTPUpstream
  let timers: any EventLoopGroup

  /// Returns the response, whatever its status.
  func send(
    _ method: HTTPMethod, _ message: [UInt8]? = nil, to address: WebAddress,
    on session: MCPSession?,
    lastEventID: String? = nil, until deadline: NIODeadline
  ) async throws(MCPError) -> HTTPUpstreamResponse {
    var headers = HTTPHeaders()
    for (name, value) in server.headers { headers.add(name: name, value: value.reveal) }
    headers.add(
      name: "Accept",
      value: method == .GET ? Self.eventStream : "application/json, \(Self.eventStream)")
    if message != nil { headers.add(name: "Content-Type", value: "application/json") }
    if let session {
      headers.add(name: "MCP-Protocol-Version", value: session.revision)
      if let id = session.id { headers.add(name: "Mcp-Session-Id", value: id) }
    }
    if let lastEventID { headers.add(name: "Last-Event-ID", value: lastEventID) }
    let request = HTTPUpstreamRequest(
      method, address.target, headers: headers,
      body: message.map { .bytes([ByteBuffer(bytes: $0)]) } ?? .none, deadline: deadline,
      responseTimeout: .nanoseconds(max(0, (deadline - .now()).nanoseconds)))
    do throws(HTTPUpstreamError) {
      return try await upstream.send(request)
    } catch {
      throw MCPError(error, server, deadlinePassed: deadline <= .now())
    }
  }

  /// Sends a message that expects only a successful status.
  func notify(
    _ message: [UInt8], on session: MCPSession, until deadline: NIODeadline
  ) async throws(MCPError) {
    let response = try await send(
      .POST, message, to: session.address, on: session, until: deadline)
    guard (200..<300).contains(response.status) else {
      throw await responseError(response, on: session, until: deadline)
    }
    response.close()
  }

  /// Runs `read`, and closes the response at the deadline so that reading fails.
  func reading<Value>(
    _ response: HTTPUpstreamResponse, until deadline: NIODeadline,
    _ read: () async throws(MCPError) -> Value
  ) async throws(MCPError) -> Value {
    let timer = timers.next().scheduleTask(deadline: deadline) { response.close() }
    defer { timer.cancel() }
    return try await read()
  }

  func collect(
    _ response: HTTPUpstreamResponse, upTo limit: Int, until deadline: NIODeadline
  ) async throws(MCPError) -> [UInt8] {
    try await reading(response, until: deadline) { () async throws(MCPError) in
      do throws(HTTPUpstreamError) {
        return Array(buffer: try await response.collect(upTo: limit))
      } catch {
        throw MCPError(error, server, deadlinePassed: deadline <= .now())
      }
    }
  }

  /// Converts an unsuccessful response to an error.
  func responseError(
    _ response: HTTPUpstreamResponse, on session: MCPSession?, until deadline: NIODeadline
  ) async -> MCPError {
    let status = response.status
    let body =
      (try? await collect(response, upTo: Self.maximumErrorBodyBytes, until: deadline)) ?? []
    let rpcError = (try? RPCMessage.read(body, limit: Self.maximumErrorBodyBytes))?.lazy.compactMap
    {
      if case .error(_, let rpcError) = $0 { rpcError } else { nil }
    }.first
    // The specification requires 404, but servers based on a popular example return 400.
    if session?.id != nil,
      status == 404 || (status == 400 && rpcError?.message.lowercased().contains("session") == true)
    {
      return MCPError(.sessionEnded, server, "has ended the session")
    }
    if let rpcError {
      return MCPError(
        .refused(code: rpcError.code), server, "returned \(status): \(rpcError.message)")
    }
    // Only these redirects preserve the method and body (RFC 9110, section 15.4).
    let target = [307, 308].contains(status) ? response.header("location") : nil
    let redirectTarget = target.flatMap { server.address.resolving($0) }
    let hint = redirectTarget.map { ": its address is \($0.origin)\($0.path)" } ?? hint(status)
    return MCPError(
      .status(status), server, "returned \(status)\(hint)", redirectTarget: redirectTarget)
  }

  private func hint(_ status: Int) -> String {
    switch status {
    case 401, 403: return ": check the credentials in its headers"
    case 404, 405: return ": its URL is not a Streamable HTTP endpoint"
    default: return ""
    }
  }
}
