import HTTPClient
import HTTPServer
import JSON
package import LLMProtocols
import NIOCore
import NIOHTTP1
package import OTLP
import Synchronization
import Tracing

/// The span of one call to a model, including its retries and failovers, or of one agent run.
///
/// It follows OpenTelemetry's semantic conventions for generative AI, version 0.1.0
/// (https://github.com/open-telemetry/semantic-conventions-genai/tree/v0.1.0/docs/gen-ai).
/// The attributes describe the request to the last provider tried, after translation. They never
/// contain error messages, and have prompts and answers only if the span has an ``Author``.
package final class GenAISpan: Sendable {
  /// Whose prompts and answers a span records.
  package final class Author: Sendable {
    let user: String
    let team: String?
    let key: String?

    package init(user: String, team: String?, key: String?) {
      self.user = user
      self.team = team
      self.key = key
    }
  }

  private struct State {
    var model: String?
    var response = ResponseSummary()
    var answer = AnswerTranscript()
    var errorType: String?
  }

  private static let agentOperation = "invoke_agent"
  /// The conventions' names for the profiles whose own names differ.
  private static let providerNames = ["azure": "azure.ai.openai", "gemini": "gcp.gemini"]

  private let tracer: OTLPTracer
  private let span: OTLPSpan
  private let operation: String
  /// Nil unless the span records content.
  private let author: Author?
  private let state: Mutex<State>

  /// Starts the span of an admitted request. Returns `nil` unless its trace is being exported and
  /// it calls a model over HTTP.
  ///
  /// - Parameter author: Nil unless prompts and answers are to be recorded.
  package static func start(
    for call: ProviderCall, isAgent: Bool, tracer: OTLPTracer?, author: Author?
  ) -> GenAISpan? {
    guard let tracer, let parent = InstrumentationContext.current,
      parent.traceContext?.isSampled == true
    else { return nil }
    let operation: String
    switch call.endpoint {
    case .other where call.path == "completions": operation = "text_completion"
    case .other, .models, .realtime: return nil
    case _ where isAgent: operation = agentOperation
    default: operation = call.endpoint.operation
    }
    let hasMessages = call.endpoint.isConversation || call.endpoint == .other
    return GenAISpan(
      operation, model: call.model, parent: parent, tracer: tracer,
      author: hasMessages ? author : nil)
  }

  private init(
    _ operation: String, model: String?, parent: InstrumentationContext, tracer: OTLPTracer,
    author: Author?
  ) {
    self.author = author
    self.tracer = tracer
    self.operation = operation
    state = Mutex(State(model: model))
    let isAgent = operation == Self.agentOperation
    span = tracer.startSpan(operation, context: parent, ofKind: isAgent ? .internal : .client)
    span.attributes["gen_ai.operation.name"] = operation
    // The attribute is required, even if the call fails before a provider is chosen.
    if !isAgent { span.attributes["gen_ai.provider.name"] = "openai" }
    guard let author else { return }
    span.attributes["user.id"] = author.user
    span.attributes["cortex.team.name"] = author.team
    span.attributes["cortex.key.name"] = author.key
  }

  /// An agent that is cancelled drops its model's response without reading it to the end.
  deinit { end(throwing: CancellationError()) }

  // MARK: Requests

  /// Records a request to a provider, and makes this span the parent in its `traceparent`.
  ///
  /// - Parameter parsedBody: The same as `body`. If it is nil, `body` is parsed here.
  func willSend(
    _ call: ProviderCall, to provider: Provider, headers: inout HTTPHeaders,
    body: HTTPUpstreamRequest.Body, parsedBody: JSONNode?
  ) async {
    headers.remove(name: "traceparent")
    headers.remove(name: "tracestate")
    tracer.inject(span.context, into: &headers, using: HTTPHeadersInjector())
    state.withLock { $0 = State(model: provider.upstreamName(of: call.model)) }
    let profile = provider.profile.name
    let genericName = call.path == "messages" ? "anthropic" : "openai"
    span.attributes["gen_ai.provider.name"] =
      profile == ProviderProfile.generic.name ? genericName : Self.providerNames[profile] ?? profile
    span.attributes["cortex.upstream.name"] = provider.name
    span.attributes["server.address"] = provider.origin.host
    span.attributes["server.port"] = provider.origin.port
    guard case .bytes(let buffers) = body, let buffer = buffers.first else { return }
    await CPUOffload.run(byteCount: buffer.readableBytes) {
      if let root = parsedBody ?? (try? ProviderJSON.parse(Array(buffer.readableBytesView))) {
        recordParameters(of: root)
        guard author != nil else { return }
        record(Transcript(instructionsOf: root, path: call.path), as: "gen_ai.system_instructions")
        record(Transcript(inputOf: root, path: call.path), as: "gen_ai.input.messages")
      }
    }
  }

  private func record(_ transcript: Transcript, as name: String) {
    span.attributes[name] = transcript.json
    if transcript.isTruncated { span.attributes["cortex.content.truncated"] = true }
  }

  private func recordParameters(of request: JSONNode) {
    func integer(_ name: String) -> Int? { request.member(name)?.integer }
    span.attributes["gen_ai.request.max_tokens"] =
      integer("max_completion_tokens") ?? integer("max_tokens") ?? integer("max_output_tokens")
    span.attributes["gen_ai.request.top_k"] = integer("top_k")
    span.attributes["gen_ai.request.seed"] = integer("seed")
    span.attributes["gen_ai.request.choice.count"] = integer("n").flatMap { $0 == 1 ? nil : $0 }
    for name in ["temperature", "top_p", "frequency_penalty", "presence_penalty"] {
      span.attributes["gen_ai.request.\(name)"] = request.member(name)?.number.flatMap(Double.init)
    }
    if request.member("stream")?.bool == true { span.attributes["gen_ai.request.stream"] = true }
    let effort =
      request.member("reasoning_effort") ?? request.member("reasoning")?.member("effort")
      ?? request.member("output_config")?.member("effort")
    span.attributes["gen_ai.request.reasoning.level"] = effort?.identifier
  }

  // MARK: Responses

  func recordStatus(_ status: Int) {
    if status >= 400 { state.withLock { $0.errorType = String(status) } }
  }

  /// Records a provider's response body, or the data of one of its events.
  package func recordResponse(_ bytes: some Sequence<UInt8>) {
    guard let root = try? ProviderJSON.parse(Array(bytes)) else { return }
    state.withLock { state in
      state.response.add(root)
      if author != nil { state.answer.add(root) }
    }
  }

  /// Records a provider's whole event stream.
  package func recordResponse(stream: some Sequence<UInt8>) {
    var parser = ServerSentEventParser()
    for case .event(let event) in (try? parser.parse(stream)) ?? [] { recordResponse(event.data) }
  }

  /// Records why the operation failed, unless an earlier cause is known.
  package func recordFailure(_ error: any Error) {
    let type =
      switch error {
      case let error as APIError: String(error.status)
      case let error as HTTPUpstreamError: ProviderMonitor.label(error.kind)
      case is CancellationError, HTTPServerError.closed: "cancelled"
      default: "_OTHER"
      }
    state.withLock { $0.errorType = $0.errorType ?? type }
  }

  /// Ends the span as failed, without usage.
  package func end(throwing error: any Error) {
    recordFailure(error)
    end(usage: nil)
  }

  /// Ends the span. Later calls do nothing.
  ///
  /// - Parameter usage: The provider's counts; `nil` if it reported none.
  package func end(usage: TokenUsage?) {
    guard span.isRecording else { return }
    let state = state.withLock { $0 }
    if let model = state.model?.identifier {
      span.attributes["gen_ai.request.model"] = model
      if operation != Self.agentOperation { span.operationName = "\(operation) \(model)" }
    }
    span.attributes["gen_ai.response.id"] = state.response.id
    span.attributes["gen_ai.response.model"] = state.response.model
    var reasons = state.response.finishReasons
    if reasons.isEmpty, state.response.id != nil, state.errorType != nil { reasons = ["error"] }
    if !reasons.isEmpty { span.attributes["gen_ai.response.finish_reasons"] = reasons }
    if author != nil {
      let answer = state.answer.transcript(finishReasons: state.response.reasonsByChoice)
      record(answer, as: "gen_ai.output.messages")
    }
    if let usage { record(usage) }
    if let type = state.errorType { span.fail(type: type) }
    span.end()
  }

  private func record(_ usage: TokenUsage) {
    span.attributes["gen_ai.usage.input_tokens"] = usage.input
    span.attributes["gen_ai.usage.output_tokens"] = usage.output
    let details = [
      "cache_read.input_tokens": usage.cachedInput, "cache_write.input_tokens": usage.cacheWrite,
      "reasoning.output_tokens": usage.reasoning,
    ]
    for (name, count) in details where count > 0 { span.attributes["gen_ai.usage.\(name)"] = count }
  }

  // MARK: Agents

  /// Starts the child span for one of an agent's calls to its model.
  package func startModelCall(model: String?) -> GenAISpan {
    GenAISpan("chat", model: model, parent: span.context, tracer: tracer, author: author)
  }

  /// Adds the child span for a tool call that has just ended.
  ///
  /// It counts as failed if it has an `errorType`.
  package func recordToolCall(_ tool: String, duration: Duration, errorType: String?) {
    let now = DefaultTracerClock.now.nanosecondsSinceEpoch
    let start = now - min(now, UInt64(max(0, duration / .nanoseconds(1))))
    let child = tracer.startSpan(
      "execute_tool \(tool)", context: span.context, ofKind: .internal,
      at: DefaultTracerClock.Timestamp(nanosecondsSinceEpoch: start))
    child.attributes["gen_ai.operation.name"] = "execute_tool"
    child.attributes["gen_ai.tool.name"] = tool
    if let errorType { child.fail(type: errorType) }
    child.end()
  }
}

/// The identity and outcome of a response in any of the three model APIs.
private struct ResponseSummary {
  private static let choiceIndices = 0..<RequestLimits().choices

  private(set) var id: String?
  private(set) var model: String?
  private(set) var reasonsByChoice: [Int: String] = [:]

  var finishReasons: [String] { reasonsByChoice.sorted { $0.key < $1.key }.map(\.value) }

  /// Reads a whole response, or one event of its stream.
  mutating func add(_ root: JSONNode) {
    // Events of the Responses and Messages APIs wrap the response.
    let response = root.member("response") ?? root.member("message") ?? root
    id = id ?? response.member("id")?.identifier
    model = model ?? response.member("model")?.identifier
    for choice in response.member("choices")?.elements ?? [] {
      let index = choice.member("index")?.integer ?? 0
      if let reason = choice.member("finish_reason")?.identifier, Self.choiceIndices ~= index {
        reasonsByChoice[index] = reason
      }
    }
    let stopReason = (root.member("delta") ?? response).member("stop_reason")?.identifier
    if let reason = stopReason ?? Self.finishReason(ofResponses: response) {
      reasonsByChoice[0] = reason
    }
  }

  /// The Responses API has a status instead of a finish reason. This returns the Chat Completions
  /// equivalent.
  private static func finishReason(ofResponses response: JSONNode) -> String? {
    switch response.member("status")?.string {
    case "completed":
      let types = response.member("output")?.elements.map { $0.member("type")?.string } ?? []
      return types.contains { $0 == "function_call" || $0 == "custom_tool_call" }
        ? "tool_calls" : "stop"
    case "incomplete":
      let reason = response.member("incomplete_details")?.member("reason")?.identifier
      return reason == "max_output_tokens" ? "length" : reason
    default: return nil
    }
  }
}

extension OTLPSpan {
  fileprivate func fail(type: String) {
    attributes["error.type"] = type
    setStatus(SpanStatus(code: .error))
  }
}

extension String {
  /// The text, truncated because queued spans stay in memory. `nil` if it is empty.
  fileprivate var identifier: String? {
    isEmpty ? nil : String(decoding: utf8.prefix(256), as: UTF8.self)
  }
}

extension JSONNode {
  fileprivate var identifier: String? { string?.identifier }
}
