import Core
import HTTPClient
import JSON
import LLMProtocols
import NIOCore

/// Reads as much of a response as is needed to tell whether the provider has failed. The body can
/// then be read from its start.
enum ResponseCheck {
  /// A failure of a response whose body is of no use to the client.
  struct Failure: Error {
    let error: APIError
    let fault: ProviderFault?
  }

  private enum Finding {
    case output
    case error(ErrorObject)
  }

  private static let maximumErrorBytes = 64 << 10
  /// The first events of the Responses API repeat the request's instructions and tools.
  private static let maximumPreambleBytes = 1 << 20
  private static let preambleTypes = [
    "message_start", "content_block_start", "response.created", "response.queued",
    "response.in_progress", "response.output_item.added", "response.content_part.added", "ping",
    "keepalive",
  ]

  /// Classifies a response by its status, and by its message where the status is ambiguous.
  ///
  /// - Throws: `Failure` if the message does not arrive promptly.
  static func fault(of reply: ProviderReply) async throws -> ProviderFault? {
    let status = reply.response.status
    guard status >= 400 else { return nil }
    var body = reply.errorBody ?? ByteBuffer()
    if reply.errorBody == nil, status <= 500 {
      do {
        body = try await withDeadline(.now + .seconds(3)) {
          try await reply.response.peek(upTo: maximumErrorBytes)
        }
      } catch {
        try Task.checkCancellation()
        throw Failure(
          error: APIError(providerStatus: status, body: body),
          fault: ProviderFault(.upstream(status: status, body: [])))
      }
    }
    return ProviderFault(.upstream(status: status, body: Array(buffer: body)))
  }

  /// Returns once a successful response has output, or blames the client.
  ///
  /// - Throws: `Failure`, or `HTTPUpstreamError` if the body breaks off or times out before that.
  static func waitForOutput(of reply: ProviderReply) async throws {
    guard (200..<300).contains(reply.response.status) else { return }
    let provider = reply.provider
    let finding: Finding?
    do {
      finding = try await readStart(of: reply)
    } catch is DeadlineExceededError {
      reply.response.close()
      throw HTTPUpstreamError(
        Task.isCancelled ? .cancelled : .timedOut, provider.origin, "sent no output",
        mayHaveBeenProcessed: true)
    }
    var failure = APIError.badGateway("The provider's response has no output.")
    var fault = ProviderFault.server
    switch finding {
    case .output: return
    case .error(let error):
      guard let found = ProviderFault(withoutStatus: error) else { return }
      fault = found
      failure = APIError(status: fault == .rateLimit ? 429 : 502, error)
    case nil: break
    }
    reply.response.close()
    throw Failure(error: failure, fault: fault)
  }

  /// Reads until the first output or error. A cancelled task reads on for
  /// `ProviderCall.readOnTime`, and so can still have a result.
  private static func readStart(of reply: ProviderReply) async throws -> Finding? {
    let response = reply.response
    let outcome = Observed<Result<Finding?, any Error>>(.success(nil))
    do {
      // Heartbeats would satisfy the connection's idle timeout for ever.
      try await withDeadline(.now + reply.provider.configuration.responseTimeout) {
        do {
          let finding =
            try await reply.isEventStream ? readEvents(response) : readDocument(response)
          outcome.update { $0 = .success(finding) }
        } catch {
          outcome.update { $0 = .failure(error) }
        }
      }
    } catch is CancellationError {
      // The cancellation is the timer's. The reader has ended too.
    }
    return try outcome.current.get()
  }

  private static func readDocument(_ response: HTTPUpstreamResponse) async throws -> Finding? {
    let body = try await response.peek(upTo: maximumErrorBytes)
    guard body.readableBytes < maximumErrorBytes else { return .output }
    guard let root = try? ProviderJSON.parse(Array(buffer: body)) else { return nil }
    return ProviderJSON.error(in: root).map(Finding.error) ?? .output
  }

  private static func readEvents(_ response: HTTPUpstreamResponse) async throws -> Finding? {
    var parser = ServerSentEventParser(limits: .init(lineBytes: 16 << 20, eventBytes: 16 << 20))
    var finding: Finding?
    let start = try await response.peek(upTo: maximumPreambleBytes) { bytes in
      try? parser.parse(bytes.readableBytesSpan) { element in
        if finding == nil, case .event(let event) = element { finding = examine(event.data) }
      }
      return finding == nil
    }
    return finding ?? (start.readableBytes < maximumPreambleBytes ? nil : .output)
  }

  /// Returns `nil` for an event that providers send before the model has produced anything.
  private static func examine(_ data: [UInt8]) -> Finding? {
    // This reads the errors of all three APIs.
    guard let event = try? ResponsesEvent(parsing: data) else { return nil }
    if let error = event.error { return .error(error) }
    guard event.type.isEmpty else { return preambleTypes.contains(event.type) ? nil : .output }
    let hasOutput = event.root.member("choices")?.containsElement { choice in
      guard let delta = choice.member("delta"), choice.nonNullMember("finish_reason") == nil else {
        return true
      }
      return delta.containsMember { !$0.isString("role") && !$1.isNull && $1.byteCount > 2 }
    }
    return hasOutput == true ? .output : nil
  }
}
