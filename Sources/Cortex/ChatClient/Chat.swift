import Core
import HTTPClient
import JSON
import LLMProtocols
package import NIOCore
import NIOHTTP1

/// The client behind `cortex-api chat`: sends one question to the gateway and streams the response.
package struct Chat {
  private static let maximumEventBytes = 16 << 20
  private static let maximumErrorBodyBytes = 1 << 20

  /// How an attempt ended.
  private enum Outcome {
    case end
    /// The connection was lost. The stream may be resumable.
    case disconnected(HTTPUpstreamError?)
  }

  private let request: ChatRequest
  private let upstream: HTTPUpstream
  private let timeouts: ChatTimeouts
  /// Returns a value from 0 to 1, for jitter.
  private let random: @Sendable () -> Double
  private var lastEventID: String?
  /// Whether any of the response has been written.
  private var hasOutput = false

  /// Throws if the URL or the CA file is invalid.
  package init(
    _ configuration: ChatConfiguration, question: String, eventLoopGroup: any EventLoopGroup,
    random: @escaping @Sendable () -> Double = { Double.random(in: 0..<1) }
  ) throws(ChatError) {
    guard let (origin, path) = HTTPOrigin.parse(configuration.url) else {
      throw ChatError(.refused, "\(configuration.url) is not a valid server URL.")
    }
    request = ChatRequest(configuration, question: question, path: path)
    timeouts = configuration.timeouts
    self.random = random
    var settings = HTTPUpstreamConfiguration(
      origin: origin, caFile: configuration.authorityFile)
    settings.maximumConnections = 1
    settings.responseTimeout = timeouts.response
    settings.bodyIdleTimeout = timeouts.idle
    do throws(HTTPUpstreamError) {
      upstream = try HTTPUpstream(configuration: settings, eventLoopGroup: eventLoopGroup)
    } catch {
      throw ChatError(.refused, "\(error)")
    }
  }

  /// Streams the response to `output`, and resumes it after a disconnect.
  ///
  /// - Throws: ``ChatError`` or `CancellationError`.
  package mutating func run(_ output: inout some ChatOutput) async throws {
    defer {
      output.finish()
      upstream.shutDown()
    }
    let backoff = Backoff(
      initial: timeouts.initialBackoff, maximum: timeouts.maximumBackoff, jitter: 0.5...1)
    var retries = 0
    while true {
      let previousEventID = lastEventID
      guard case .disconnected(let error) = try await attempt(&output) else { return }
      if lastEventID != previousEventID { retries = 0 }
      guard lastEventID != nil || !hasOutput else {
        throw ChatError(
          .interrupted, "The connection was lost, and the server cannot resume the response.")
      }
      // Without an event ID, a retry would start a second completion that is billed again.
      guard lastEventID != nil else { throw Self.failure(error) }
      retries += 1
      guard retries <= timeouts.retries else {
        throw ChatError(
          .interrupted,
          "The connection was lost, and \(timeouts.retries) attempts to resume failed"
            + (error.map { ": \(Self.describe($0))" } ?? ".")
        )
      }
      try await Task.sleep(for: backoff.delay(forRetry: retries - 1, random: random()))
    }
  }

  private mutating func attempt(_ output: inout some ChatOutput) async throws -> Outcome {
    let response: HTTPUpstreamResponse
    do throws(HTTPUpstreamError) {
      response = try await upstream.send(request.upstream(after: lastEventID))
    } catch {
      if error.kind == .cancelled { throw CancellationError() }
      return .disconnected(error)
    }
    guard response.status == 200 else { return try await handleErrorStatus(response) }
    guard response.header("content-type")?.lowercased().hasPrefix("text/event-stream") == true
    else { throw ChatError(.interrupted, "The server did not stream its response.") }
    return try await stream(response, &output)
  }

  private mutating func handleErrorStatus(_ response: HTTPUpstreamResponse) async throws -> Outcome
  {
    // A proxy returns these while the server restarts.
    if lastEventID != nil, [502, 503, 504].contains(response.status) { return .disconnected(nil) }
    let body = (try? await response.collect(upTo: Self.maximumErrorBodyBytes)) ?? ByteBuffer()
    let root = try? JSONDocument(parsing: Array(body.readableBytesView)).root
    throw ChatError(
      status: response.status, message: root.flatMap { ErrorObject($0) }?.message,
      retryAfter: response.header("retry-after"))
  }

  private mutating func stream(
    _ response: HTTPUpstreamResponse, _ output: inout some ChatOutput
  ) async throws -> Outcome {
    var parser = ServerSentEventParser(
      limits: .init(lineBytes: Self.maximumEventBytes, eventBytes: Self.maximumEventBytes),
      reportsComments: true)
    while true {
      let bytes: ByteBuffer?
      do throws(HTTPUpstreamError) {
        bytes = try await response.next()
      } catch {
        if error.kind == .cancelled { throw CancellationError() }
        return .disconnected(error)
      }
      // A stream that ends without `[DONE]` is incomplete.
      guard let bytes else { return .disconnected(nil) }
      for element in try Self.parse(bytes, &parser) {
        var events: [ChatEvent] = []
        ChatEvent.read(element, into: &events)
        for event in events {
          if try handle(event, &output) { return .end }
        }
        // Resume after the last event that was handled.
        if case .event(let event) = element, !event.id.isEmpty { lastEventID = event.id }
      }
    }
  }

  private static func parse(
    _ bytes: ByteBuffer, _ parser: inout ServerSentEventParser
  ) throws(ChatError) -> [ServerSentElement] {
    do throws(ServerSentEventError) {
      return try parser.parse(bytes.readableBytesView)
    } catch {
      throw ChatError(.interrupted, "The response is malformed: \(error).")
    }
  }

  /// Returns whether the response is complete.
  private mutating func handle(
    _ event: ChatEvent, _ output: inout some ChatOutput
  ) throws(ChatError) -> Bool {
    switch event {
    case .text(let text):
      hasOutput = true
      try output.write(text)
    case .progress(let text): output.progress(text)
    case .note(let text): output.note(text)
    case .failure(let failure): throw failure
    case .end: return true
    }
    return false
  }

  // MARK: Errors

  private static func failure(_ error: HTTPUpstreamError?) -> ChatError {
    guard let error else {
      return ChatError(.interrupted, "The server closed the connection before responding.")
    }
    let kind: ChatError.Kind = error.kind == .notConnected ? .unreachable : .failed
    return ChatError(kind, describe(error))
  }

  private static func describe(_ error: HTTPUpstreamError) -> String {
    switch error.kind {
    case .notConnected:
      "Cannot connect to \(error.origin). Is cortex-api running there? Set another address "
        + "with --url."
    case .timedOut: "\(error.origin) did not respond in time."
    case .closed: "\(error.origin) closed the connection."
    case .malformed: "\(error.origin) did not respond with HTTP."
    default: "\(error)"
    }
  }
}
