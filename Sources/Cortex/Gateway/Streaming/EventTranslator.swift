import JSON
import LLMProtocols

/// Converts a provider's events into the client's, and counts their tokens.
protocol EventTranslator: Sendable {
  /// Whether the stream's final event has been produced.
  var isFinished: Bool { get }

  /// The error event from the provider that was passed on to the client, if any.
  var failure: ErrorObject? { get }

  /// Appends any number of client events for one provider event.
  ///
  /// - Returns: `false` if the event is malformed.
  mutating func translate(_ event: ServerSentEvent, into output: inout [ServerSentEvent]) -> Bool

  /// Handles the end of the provider's body.
  ///
  /// - Returns: Whether the response is complete. If not, the caller calls `fail(_:into:)`.
  mutating func finish(into output: inout [ServerSentEvent]) -> Bool

  /// Appends the error event that ends the stream, unless it has already ended.
  mutating func fail(_ error: ErrorObject, into output: inout [ServerSentEvent])

  /// The usage so far, as the provider reported it or else estimated.
  func usage(promptTokens: Int) -> UsageMeter.Reading
}

/// Forwards chat completion chunks, restoring the model name and hiding unrequested usage.
struct ChatEventForwarder: EventTranslator {
  private var rewriter: ChunkRewriter
  private var meter = UsageMeter()
  /// Describes the latest chunk, if the next one is likely to repeat it.
  private var template: ChunkTemplate?
  private var unfinishedChoices: Set<Int> = []
  private var hasChoices = false
  private(set) var isFinished = false
  private(set) var failure: ErrorObject?

  init(hidesUsage: Bool, model: String?) {
    rewriter = ChunkRewriter(hidesUsage: hidesUsage, model: model)
  }

  mutating func translate(_ event: ServerSentEvent, into output: inout [ServerSentEvent]) -> Bool {
    guard !isFinished else { return true }
    if let data = template?.apply(to: event.data, meter: &meter) {
      output.append(ServerSentEvent(name: event.name, data: data))
      return true
    }
    template = nil
    guard let payload = try? ChatStreamPayload(parsing: event.data) else { return false }
    switch payload {
    case .chunk(let chunk):
      meter.observe(chunk)
      trackChoices(chunk.choices)
      if let data = rewriter.rewrite(chunk, data: event.data) {
        output.append(ServerSentEvent(name: event.name, data: data))
        template = ChunkTemplate(chunk, forwardedAs: data)
      }
    case .error(let error):
      // At most `[DONE]` can follow.
      (isFinished, failure) = (true, error)
      // SDKs do not recognize an error in a list, which is Gemini's format.
      let isList = event.data.first == UInt8(ascii: "[")
      output.append(ServerSentEvent(name: event.name, data: isList ? error.encoded : event.data))
    case .done:
      isFinished = true
      output.append(ServerSentEvent(data: event.data))
    }
    return true
  }

  /// Some servers omit `[DONE]`, so the response is also complete once every choice has finished.
  mutating func finish(into output: inout [ServerSentEvent]) -> Bool {
    if isFinished { return true }
    guard hasChoices, unfinishedChoices.isEmpty else { return false }
    isFinished = true
    output.append(ServerSentEvent(data: ChunkEncoder.done))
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

/// Forwards the events of `/v1/responses`, restoring the model name.
struct ResponsesEventForwarder: EventTranslator {
  private let model: String?
  private var repair: ResponsesStreamRepair?
  private(set) var failure: ErrorObject?
  private var meter = UsageMeter()
  private var lastSequenceNumber = -1
  private(set) var isFinished = false

  /// - Parameter repairs: Whether to add required fields that the provider omits.
  init(model: String? = nil, repairs: Bool = false) {
    self.model = model
    repair = repairs ? ResponsesStreamRepair() : nil
  }

  mutating func translate(_ event: ServerSentEvent, into output: inout [ServerSentEvent]) -> Bool {
    guard !isFinished else { return true }
    var data = (repair?.repair(event) ?? event).data
    // Some servers end these streams like chat completions.
    if data.starts(with: "[DONE]".utf8) {
      isFinished = true
    } else {
      guard let parsed = try? ResponsesEvent(parsing: data) else { return false }
      meter.observe(parsed)
      lastSequenceNumber = parsed.sequenceNumber ?? lastSequenceNumber + 1
      (isFinished, failure) = (parsed.isLast, parsed.error)
      data = parsed.root.replacingModel(in: "response", with: model) ?? data
      if parsed.root.isArray, let failure { data = failure.encoded }
    }
    output.append(ServerSentEvent(name: event.name, data: data))
    return true
  }

  mutating func finish(into output: inout [ServerSentEvent]) -> Bool { isFinished }

  mutating func fail(_ error: ErrorObject, into output: inout [ServerSentEvent]) {
    guard !isFinished else { return }
    isFinished = true
    output.append(
      ServerSentEvent(
        name: "error",
        data: ResponsesEvent.encodeError(error, sequenceNumber: lastSequenceNumber + 1)))
  }

  func usage(promptTokens: Int) -> UsageMeter.Reading { meter.reading(promptTokens: promptTokens) }
}

/// Forwards the events of `/v1/messages`, restoring the model name.
struct MessagesEventForwarder: EventTranslator {
  private let model: String?
  private var meter = UsageMeter()
  private(set) var failure: ErrorObject?
  private(set) var isFinished = false

  init(model: String?) { self.model = model }

  mutating func translate(_ event: ServerSentEvent, into output: inout [ServerSentEvent]) -> Bool {
    guard !isFinished else { return true }
    guard let parsed = MessagesEvent(parsing: event.data) else { return false }
    meter.observe(parsed)
    failure = parsed.error
    isFinished = parsed.type == "message_stop" || failure != nil
    // Anthropic's SDK skips events without a name, and so would miss such an error.
    if let failure, event.name != "error" || parsed.root.isArray {
      output.append(ServerSentEvent(name: "error", data: MessagesError(failure).encoded()))
    } else {
      let data = parsed.root.replacingModel(in: "message", with: model) ?? event.data
      output.append(ServerSentEvent(name: event.name, data: data))
    }
    return true
  }

  mutating func finish(into output: inout [ServerSentEvent]) -> Bool { isFinished }

  mutating func fail(_ error: ErrorObject, into output: inout [ServerSentEvent]) {
    guard !isFinished else { return }
    isFinished = true
    output.append(ServerSentEvent(name: "error", data: MessagesError(error).encoded()))
  }

  func usage(promptTokens: Int) -> UsageMeter.Reading { meter.reading(promptTokens: promptTokens) }
}

/// Forwards the events of any other endpoint unchanged, looking only for usage.
struct PassthroughEventForwarder: EventTranslator {
  let failure: ErrorObject? = nil
  /// The estimated output as soon as any event has arrived.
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

  /// These streams have no known final event.
  mutating func finish(into output: inout [ServerSentEvent]) -> Bool { true }

  mutating func fail(_ error: ErrorObject, into output: inout [ServerSentEvent]) {
    isFinished = true
    output.append(ServerSentEvent(name: "error", data: error.encoded))
  }

  func usage(promptTokens: Int) -> UsageMeter.Reading {
    if let reportedUsage { return UsageMeter.Reading(usage: reportedUsage, isEstimate: false) }
    // One token per event, except that the first partial image already costs most of an image.
    let output = eventCount == 0 ? 0 : max(eventCount, minimumOutputTokens)
    return UsageMeter.Reading(
      usage: TokenUsage(input: promptTokens, output: output), isEstimate: true)
  }
}

extension StreamTranslator: EventTranslator {
  func usage(promptTokens: Int) -> UsageMeter.Reading { meter.reading(promptTokens: promptTokens) }
}

extension JSONNode {
  /// Returns this event with another model name in its member `parent`, or `nil` to keep it.
  fileprivate func replacingModel(in parent: String, with model: String?) -> [UInt8]? {
    guard let model, let inner = ProviderJSON.replacingModel(in: member(parent), with: model)
    else { return nil }
    var edits = JSONObjectEdits(self)
    edits.set(parent, to: inner)
    return try? edits.applied()
  }
}
