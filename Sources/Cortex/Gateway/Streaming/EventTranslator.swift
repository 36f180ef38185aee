import LLMProtocols

/// Makes the events of a provider those that a client gets, and counts what they cost.
protocol EventTranslator: Sendable {
  /// Whether the provider has said all.
  var isFinished: Bool { get }

  /// The error that the client has been told in place of the rest.
  var failure: ErrorObject? { get }

  /// Appends what the client gets for an event: it, another, several, or none.
  ///
  /// - Returns: false if it is no event of the protocol.
  mutating func translate(_ event: ServerSentEvent, into output: inout [ServerSentEvent]) -> Bool

  /// The provider's bytes have ended.
  ///
  /// - Returns: whether the answer is whole; if not, `fail(_:into:)` follows.
  mutating func finish(into output: inout [ServerSentEvent]) -> Bool

  /// Appends what tells the client that the rest does not come.
  mutating func fail(_ error: ErrorObject, into output: inout [ServerSentEvent])

  /// What was spent so far, as the provider counted or by estimate.
  func usage(promptTokens: Int) -> UsageMeter.Reading
}

/// Chunks of chat completions, each as it came but for what the client did not ask for.
struct ChatEventTranslator: EventTranslator {
  private var rewriter: ChunkRewriter
  private var meter = UsageMeter()
  private var unfinishedChoices: Set<Int> = []
  private var hasChoices = false
  private(set) var isFinished = false
  private(set) var failure: ErrorObject?

  init(hidesUsage: Bool, model: String?) {
    rewriter = ChunkRewriter(hidesUsage: hidesUsage, model: model)
  }

  mutating func translate(_ event: ServerSentEvent, into output: inout [ServerSentEvent]) -> Bool {
    guard !isFinished else { return true }
    guard let payload = try? ChatStreamPayload(parsing: event.data) else { return false }
    switch payload {
    case .chunk(let chunk):
      meter.observe(chunk)
      trackChoices(chunk.choices)
      if let data = rewriter.rewrite(chunk, data: event.data) {
        output.append(ServerSentEvent(name: event.name, data: data))
      }
    case .error(let error):
      // Nothing follows but `[DONE]`, if that.
      (isFinished, failure) = (true, error)
      output.append(ServerSentEvent(name: event.name, data: event.data))
    case .done:
      isFinished = true
      output.append(ServerSentEvent(data: event.data))
    }
    return true
  }

  /// `[DONE]` has to come; or at least the end of every choice, as some servers leave it at that.
  mutating func finish(into output: inout [ServerSentEvent]) -> Bool {
    if isFinished { return true }
    guard hasChoices, unfinishedChoices.isEmpty else { return false }
    isFinished = true
    output.append(ServerSentEvent(data: Array("[DONE]".utf8)))
    return true
  }

  private mutating func trackChoices(_ choices: [ChatCompletionChunk.Choice]) {
    for choice in choices {
      hasChoices = true
      if choice.finishReason != nil {
        unfinishedChoices.remove(choice.index)
      } else if unfinishedChoices.count < ChatCompletionChunk.maximumChoices {
        unfinishedChoices.insert(choice.index)
      }
    }
  }

  mutating func fail(_ error: ErrorObject, into output: inout [ServerSentEvent]) {
    guard !isFinished else { return }
    isFinished = true
    output.append(ServerSentEvent(data: error.encoded))
  }

  func usage(promptTokens: Int) -> UsageMeter.Reading { meter.reading(promptTokens: promptTokens) }
}

/// Events of `/v1/responses`, as they came.
struct ResponsesEventTranslator: EventTranslator {
  private(set) var failure: ErrorObject?
  private var meter = UsageMeter()
  private var lastNumber = -1
  private(set) var isFinished = false

  mutating func translate(_ event: ServerSentEvent, into output: inout [ServerSentEvent]) -> Bool {
    guard !isFinished else { return true }
    // Some servers end these streams as those of chat completions.
    if event.data.starts(with: "[DONE]".utf8) {
      isFinished = true
    } else {
      guard let parsed = try? ResponsesEvent(parsing: event.data) else { return false }
      meter.observe(parsed)
      lastNumber = parsed.sequenceNumber ?? lastNumber + 1
      if parsed.isLast { isFinished = true }
      failure = failure ?? parsed.error
    }
    output.append(ServerSentEvent(name: event.name, data: event.data))
    return true
  }

  mutating func finish(into output: inout [ServerSentEvent]) -> Bool { isFinished }

  mutating func fail(_ error: ErrorObject, into output: inout [ServerSentEvent]) {
    guard !isFinished else { return }
    isFinished = true
    output.append(
      ServerSentEvent(
        name: "error",
        data: ResponsesEvent.encodeError(error, sequenceNumber: lastNumber + 1)))
  }

  func usage(promptTokens: Int) -> UsageMeter.Reading { meter.reading(promptTokens: promptTokens) }
}

/// Events of other endpoints, which are not looked into but for what they cost.
struct PassthroughEventTranslator: EventTranslator {
  let failure: ErrorObject? = nil
  /// What a first piece says that was generated, in tokens.
  private let minimumOutputTokens: Int
  private var reportedUsage: TokenUsage?
  private var eventCount = 0
  private(set) var isFinished = false

  init(for endpoint: Endpoint) {
    minimumOutputTokens = endpoint == .images ? MediaEstimate.imageTokens : 1
  }

  mutating func translate(_ event: ServerSentEvent, into output: inout [ServerSentEvent]) -> Bool {
    if let found = TokenUsage.find(in: event.data) { reportedUsage = found }
    eventCount += 1
    output.append(ServerSentEvent(name: event.name, data: event.data))
    return true
  }

  /// Nothing else tells the end.
  mutating func finish(into output: inout [ServerSentEvent]) -> Bool { true }

  mutating func fail(_ error: ErrorObject, into output: inout [ServerSentEvent]) {
    isFinished = true
    output.append(ServerSentEvent(name: "error", data: error.encoded))
  }

  func usage(promptTokens: Int) -> UsageMeter.Reading {
    if let reportedUsage { return UsageMeter.Reading(usage: reportedUsage, isEstimate: false) }
    // As of other streams: a token for each piece. But the first sketch of a picture is most of it.
    let output = eventCount == 0 ? 0 : max(eventCount, minimumOutputTokens)
    return UsageMeter.Reading(
      usage: TokenUsage(input: promptTokens, output: output), isEstimate: true)
  }
}

extension ErrorObject {
  /// What came is no event of the protocol.
  static let malformedStream = ErrorObject(
    "The provider sent something that is no part of an answer.", type: "server_error",
    code: "upstream_error")

  /// The bytes ended before the answer did.
  static let truncatedStream = ErrorObject(
    "The provider broke off the answer.", type: "server_error", code: "upstream_error")

  /// The provider has told the client itself.
  static let reported = ErrorObject(
    "The provider reported an error.", type: "server_error", code: "upstream_error")

  /// The provider has told the client itself what is wrong with its request.
  static let refused = ErrorObject(
    "The provider refused the request.", type: "invalid_request_error")

  /// Nothing came for too long.
  static let stalledStream = ErrorObject(
    "The provider stopped in the middle of the answer.", type: "server_error",
    code: "upstream_timeout")
}

/// Chunks of chat completions as the events of a Messages stream.
struct MessagesEventTranslator: EventTranslator {
  private var translator: MessagesStreamTranslator

  init(_ expectations: MessagesResponse.Expectations) {
    translator = MessagesStreamTranslator(for: expectations)
  }

  private(set) var failure: ErrorObject?

  var isFinished: Bool { translator.hasEnded }

  mutating func translate(_ event: ServerSentEvent, into output: inout [ServerSentEvent]) -> Bool {
    guard let payload = try? ChatStreamPayload(parsing: event.data) else { return false }
    if case .error(let error) = payload, !isFinished { failure = error }
    add(translator.translate(payload), to: &output)
    return true
  }

  mutating func finish(into output: inout [ServerSentEvent]) -> Bool {
    // Before the first event, the error is the status of the answer.
    guard translator.hasStarted else { return false }
    add(translator.finish(), to: &output)
    return failure == nil
  }

  mutating func fail(_ error: ErrorObject, into output: inout [ServerSentEvent]) {
    add(translator.fail(APIError(status: 502, error)), to: &output)
  }

  func usage(promptTokens: Int) -> UsageMeter.Reading {
    translator.meter.reading(promptTokens: promptTokens)
  }

  private mutating func add(_ events: [MessagesStreamEvent], to output: inout [ServerSentEvent]) {
    for event in events {
      if event.kind == .error { failure = failure ?? .reported }
      output.append(ServerSentEvent(name: event.kind.rawValue, data: event.data))
    }
  }
}
