import Core
import HTTPClient
import JSON
import LLMProtocols
import NIOCore
import NIOHTTP1

/// One JSON-RPC request to a Model Context Protocol (MCP) server, and the messages that the server
/// sends until it responds.
struct MCPExchange: Sendable {
  /// The number of server-to-client requests allowed before the exchange fails.
  private static let maximumServerRequests = 100

  let transport: MCPTransport
  /// Nil during the handshake.
  let session: MCPSession?
  let address: WebAddress
  let id: Int
  let deadline: NIODeadline
  let onToolListChanged: @Sendable () -> Void

  private var server: MCPServer { transport.server }

  /// Sends the request and waits for its result. `progress` receives progress notifications.
  func run(
    _ message: [UInt8], progress: (String) -> Void = { _ in }
  ) async throws(MCPError) -> MCPResponse {
    let response = try await transport.send(
      .POST, message, to: address, on: session, until: deadline)
    guard (200..<300).contains(response.status) else {
      throw await transport.responseError(response, on: session, until: deadline)
    }
    let result: JSONNode
    switch mediaType(response) {
    case "application/json": result = try await body(response, progress)
    case MCPTransport.eventStream: result = try await events(response, progress)
    case let type:
      throw malformed("responded with \(type.isEmpty ? "no type" : type.oneLine(to: 100))")
    }
    return MCPResponse(result: result, sessionID: response.header("mcp-session-id"))
  }

  private func mediaType(_ response: HTTPUpstreamResponse) -> String {
    (response.header("content-type") ?? "").prefix { $0 != ";" && $0 != " " }.lowercased()
  }

  private func body(
    _ response: HTTPUpstreamResponse, _ progress: (String) -> Void
  ) async throws(MCPError) -> JSONNode {
    let body = try await transport.collect(response, upTo: server.messageLimit, until: deadline)
    var serverRequestCount = 0
    guard let result = try await handle(body, &serverRequestCount, progress) else {
      throw malformed("sent a message that is not the response to the request")
    }
    return result
  }

  // MARK: Streams

  /// Reads an event stream until the result arrives, and resumes it after a disconnect.
  private func events(
    _ first: HTTPUpstreamResponse, _ progress: (String) -> Void
  ) async throws(MCPError) -> JSONNode {
    var cursor = ResumeCursor()
    var serverRequestCount = 0
    var response: HTTPUpstreamResponse? = first
    while true {
      if let open = response {
        let result = try await transport.reading(open, until: deadline) {
          () async throws(MCPError) in
          try await read(open, &cursor, &serverRequestCount, progress)
        }
        if let result {
          open.finish()
          return result
        }
      }
      response = try await reopen(&cursor)
    }
  }

  /// Returns nil if the connection ends before the result.
  private func read(
    _ response: HTTPUpstreamResponse, _ cursor: inout ResumeCursor, _ serverRequestCount: inout Int,
    _ progress: (String) -> Void
  ) async throws(MCPError) -> JSONNode? {
    var parser = ServerSentEventParser(
      limits: .init(lineBytes: server.messageLimit, eventBytes: server.messageLimit))
    while let chunk = try await next(of: response) {
      let elements: [ServerSentElement]
      do throws(ServerSentEventError) {
        elements = try parser.parse(chunk.readableBytesView)
      } catch {
        throw malformed("sent a message that is too large", cause: error)
      }
      for element in elements {
        switch element {
        case .retry(let milliseconds): cursor.wait(milliseconds: milliseconds)
        case .event(let event):
          cursor.advance(past: event)
          // An event without data only carries an ID.
          guard !event.data.isEmpty, ["", "message"].contains(event.name) else { continue }
          if let result = try await handle(event.data, &serverRequestCount, progress) {
            return result
          }
        }
      }
    }
    return nil
  }

  /// Returns nil when the stream ends or is interrupted.
  private func next(of response: HTTPUpstreamResponse) async throws(MCPError) -> ByteBuffer? {
    do throws(HTTPUpstreamError) {
      return try await response.next()
    } catch {
      let error = MCPError(error, server, deadlinePassed: deadline <= .now())
      if error.kind == .interrupted { return nil }
      throw error
    }
  }

  /// Tries to resume the stream. Returns nil after a failure that can be retried.
  private func reopen(
    _ cursor: inout ResumeCursor
  ) async throws(MCPError) -> HTTPUpstreamResponse? {
    guard let session, let delay = cursor.nextAttempt() else {
      throw MCPError(
        .interrupted, server, "closed the stream before the response, and it cannot be resumed")
    }
    let isInTime = deadline - .now() > TimeAmount(delay)
    try? await Task.sleep(for: isInTime ? delay : .nanoseconds((deadline - .now()).nanoseconds))
    if Task.isCancelled {
      throw MCPError(.cancelled, server, "the request was cancelled")
    }
    guard isInTime else { throw MCPError(.timedOut, server, "did not respond in time") }
    let response: HTTPUpstreamResponse
    do throws(MCPError) {
      response = try await transport.send(
        .GET, to: address, on: session, lastEventID: cursor.lastEventID, until: deadline)
    } catch {
      if [.notConnected, .interrupted].contains(error.kind) { return nil }
      throw error
    }
    if response.status >= 500 { return nil }
    guard response.status == 200, mediaType(response) == MCPTransport.eventStream else {
      throw MCPError(
        .interrupted, server,
        "closed the stream before the response, and returned \(response.status) when it was resumed"
      )
    }
    return response
  }

  // MARK: Messages

  /// Handles server messages, and returns the request's result if it is among them.
  private func handle(
    _ bytes: [UInt8], _ serverRequestCount: inout Int, _ progress: (String) -> Void
  ) async throws(MCPError) -> JSONNode? {
    let messages: [RPCMessage]
    do throws(JSONError) {
      messages = try RPCMessage.read(bytes, limit: server.messageLimit)
    } catch {
      throw malformed("sent invalid JSON", cause: error)
    }
    for message in messages {
      switch message {
      case .result(let id, let result): if id == self.id { return result }
      case .error(let id, let rpcError):
        guard id == nil || id == self.id else { continue }
        throw MCPError(
          .refused(code: rpcError.code), server, "returned an error: \(rpcError.message)")
      case .notification("notifications/tools/list_changed", _): onToolListChanged()
      case .notification("notifications/progress", let params):
        if let text = params.flatMap({ ProgressUpdate($0, of: self.id) })?.text { progress(text) }
      case .notification: continue
      case .request(let id, let method):
        serverRequestCount += 1
        guard serverRequestCount <= Self.maximumServerRequests, let session else {
          throw malformed("sent too many requests to the client")
        }
        // Ignore failures: if the server needed this reply, the request itself will fail.
        try? await transport.notify(
          RPCRequest.reply(to: method, id: id), on: session,
          until: min(deadline, .now() + TimeAmount(server.controlTimeout)))
      }
    }
    return nil
  }

  private func malformed(_ message: String, cause: (any Error)? = nil) -> MCPError {
    MCPError(.malformed, server, message, cause: cause)
  }
}

/// The position in an event stream from which to resume after a disconnect.
private struct ResumeCursor: Sendable {
  /// The limit of consecutive attempts that deliver no event.
  private static let maximumAttempts = 5
  /// The lower bound for the server's `retry` value.
  private static let minimumDelay = Duration.milliseconds(50)

  private(set) var lastEventID = ""
  private var delay = Duration.seconds(1)
  private var attempts = 0

  mutating func advance(past event: ServerSentEvent) {
    if !event.id.isEmpty { lastEventID = event.id }
    attempts = 0
  }

  mutating func wait(milliseconds: Int) {
    delay = max(Self.minimumDelay, .milliseconds(min(milliseconds, 86_400_000)))
  }

  /// Counts an attempt and returns the delay before it, or nil if the stream cannot be resumed.
  mutating func nextAttempt() -> Duration? {
    guard attempts < Self.maximumAttempts, !lastEventID.isEmpty, lastEventID.utf8.count <= 4096,
      lastEventID.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7f })
    else { return nil }
    attempts += 1
    return delay
  }
}

/// A progress notification
/// (https://modelcontextprotocol.io/specification/2025-11-25/basic/utilities/progress).
private struct ProgressUpdate: Sendable {
  /// A short status message.
  let text: String

  /// Returns nil if the notification is empty or belongs to another request.
  init?(_ params: JSONNode, of id: Int) {
    guard let token = try? params.field("progressToken"),
      token.integer == id || token.string == String(id)
    else { return nil }
    if let message = try? params.field("message")?.string, !message.isEmpty {
      text = message.oneLine(to: 200)
      return
    }
    guard let done = try? params.field("progress")?.number, done.utf8.count <= 20 else {
      return nil
    }
    if let total = try? params.field("total")?.number, total.utf8.count <= 20 {
      text = "\(done) of \(total)"
    } else {
      text = done
    }
  }
}
