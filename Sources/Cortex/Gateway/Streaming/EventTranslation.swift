import LLMProtocols

/// Makes the events of a provider those that a client gets, and counts what they cost.
protocol EventTranslation: Sendable {
  /// Whether the provider has said all.
  var isOver: Bool { get }

  /// The error that the client has been told in place of the rest.
  var failure: ErrorObject? { get }

  /// Appends what the client gets for an event: it, another, several, or none.
  ///
  /// - Returns: false if it is no event of the protocol.
  mutating func take(_ event: ServerSentEvent, into output: inout [ServerSentEvent]) -> Bool

  /// The provider's bytes have ended.
  ///
  /// - Returns: whether the answer is whole; if not, ``breakOff(_:into:)`` follows.
  mutating func finish(into output: inout [ServerSentEvent]) -> Bool

  /// Appends what tells the client that the rest does not come.
  mutating func breakOff(_ error: ErrorObject, into output: inout [ServerSentEvent])

  /// What was spent so far, as the provider counted or by estimate.
  func spent(promptTokens: Int) -> UsageMeter.Reading
}

/// Chunks of chat completions, each as it came but for what the client did not ask for.
struct ChatEvents: EventTranslation {
  private var rewriter: ChunkRewriter
  private var meter = UsageMeter()
  private var open: Set<Int> = []
  private var hasChoices = false
  private(set) var isOver = false
  private(set) var failure: ErrorObject?

  init(hidesUsage: Bool, model: String?) {
    rewriter = ChunkRewriter(hidesUsage: hidesUsage, model: model)
  }

  mutating func take(_ event: ServerSentEvent, into output: inout [ServerSentEvent]) -> Bool {
    guard !isOver else { return true }
    guard let payload = try? ChatStreamPayload(parsing: event.data) else { return false }
    switch payload {
    case .chunk(let chunk):
      meter.observe(chunk)
      note(chunk.choices)
      if let data = rewriter.rewrite(chunk, data: event.data) {
        output.append(ServerSentEvent(name: event.name, data: data))
      }
    case .error(let error):
      // Nothing follows but `[DONE]`, if that.
      (isOver, failure) = (true, error)
      output.append(ServerSentEvent(name: event.name, data: event.data))
    case .done:
      isOver = true
      output.append(ServerSentEvent(data: event.data))
    }
    return true
  }

  /// `[DONE]` has to come; or at least the end of every choice, as some servers leave it at that.
  mutating func finish(into output: inout [ServerSentEvent]) -> Bool {
    if isOver { return true }
    guard hasChoices, open.isEmpty else { return false }
    isOver = true
    output.append(ServerSentEvent(data: Array("[DONE]".utf8)))
    return true
  }

  private mutating func note(_ choices: [ChatCompletionChunk.Choice]) {
    for choice in choices {
      hasChoices = true
      if choice.finishReason != nil {
        open.remove(choice.index)
      } else if open.count < ChatCompletionChunk.maximumChoices {
        open.insert(choice.index)
      }
    }
  }

  mutating func breakOff(_ error: ErrorObject, into output: inout [ServerSentEvent]) {
    guard !isOver else { return }
    isOver = true
    output.append(ServerSentEvent(data: error.encoded))
  }

  func spent(promptTokens: Int) -> UsageMeter.Reading { meter.reading(promptTokens: promptTokens) }
}

/// Events of `/v1/responses`, as they came.
struct ResponsesEvents: EventTranslation {
  private(set) var failure: ErrorObject?
  private var meter = UsageMeter()
  private var lastNumber = -1
  private(set) var isOver = false

  mutating func take(_ event: ServerSentEvent, into output: inout [ServerSentEvent]) -> Bool {
    guard !isOver else { return true }
    // Some servers end these streams as those of chat completions.
    if event.data.starts(with: "[DONE]".utf8) {
      isOver = true
    } else {
      guard let read = try? ResponsesEvent(parsing: event.data) else { return false }
      meter.observe(read)
      lastNumber = read.sequenceNumber ?? lastNumber + 1
      if read.isLast { isOver = true }
      failure = failure ?? read.error
    }
    output.append(ServerSentEvent(name: event.name, data: event.data))
    return true
  }

  mutating func finish(into output: inout [ServerSentEvent]) -> Bool { isOver }

  mutating func breakOff(_ error: ErrorObject, into output: inout [ServerSentEvent]) {
    guard !isOver else { return }
    isOver = true
    output.append(
      ServerSentEvent(
        name: "error",
        data: ResponsesEvent.encodeError(error, sequenceNumber: lastNumber + 1)))
  }

  func spent(promptTokens: Int) -> UsageMeter.Reading { meter.reading(promptTokens: promptTokens) }
}

/// Events of other endpoints, which are not looked into but for what they cost.
struct OtherEvents: EventTranslation {
  let failure: ErrorObject? = nil
  /// What a first piece says that was generated, in tokens.
  private let least: Int
  private var usage: TokenUsage?
  private var pieces = 0
  private(set) var isOver = false

  init(of endpoint: Endpoint) { least = endpoint == .images ? MediaEstimate.imageTokens : 1 }

  mutating func take(_ event: ServerSentEvent, into output: inout [ServerSentEvent]) -> Bool {
    if let found = TokenUsage.find(in: event.data) { usage = found }
    pieces += 1
    output.append(ServerSentEvent(name: event.name, data: event.data))
    return true
  }

  /// Nothing else tells the end.
  mutating func finish(into output: inout [ServerSentEvent]) -> Bool { true }

  mutating func breakOff(_ error: ErrorObject, into output: inout [ServerSentEvent]) {
    isOver = true
    output.append(ServerSentEvent(name: "error", data: error.encoded))
  }

  func spent(promptTokens: Int) -> UsageMeter.Reading {
    if let usage { return UsageMeter.Reading(usage: usage, isEstimate: false) }
    // As of other streams: a token for each piece. But the first sketch of a picture is most of it.
    let output = pieces == 0 ? 0 : max(pieces, least)
    return UsageMeter.Reading(
      usage: TokenUsage(input: promptTokens, output: output), isEstimate: true)
  }
}

extension ErrorObject {
  /// What came is no event of the protocol.
  static let unreadableStream = ErrorObject(
    "The provider sent something that is no part of an answer.", type: "server_error",
    code: "upstream_error")

  /// The bytes ended before the answer did.
  static let brokenStream = ErrorObject(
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
