import JSON
import LLMProtocols

/// Forwards the events of `/v1/responses`.
struct ResponsesEventForwarder: EventTranslator {
  private var repair: ResponsesStreamRepair?
  private(set) var failure: ErrorObject?
  private var meter = UsageMeter()
  private var lastSequenceNumber = -1
  private(set) var isFinished = false

  /// - Parameter repairs: Whether to add required fields that the provider omits.
  init(repairs: Bool = false) { repair = repairs ? ResponsesStreamRepair() : nil }

  mutating func translate(_ event: ServerSentEvent, into output: inout [ServerSentEvent]) -> Bool {
    guard !isFinished else { return true }
    var data = event.data
    // Some servers end these streams like chat completions.
    if data.starts(with: "[DONE]".utf8) {
      isFinished = true
    } else {
      guard let sent = try? ResponsesEvent(parsing: data) else { return false }
      let parsed = repair?.repair(sent) ?? sent
      data = parsed.root.document.bytes
      meter.observe(parsed)
      lastSequenceNumber = parsed.sequenceNumber ?? lastSequenceNumber + 1
      isFinished = parsed.isLast
      failure = parsed.error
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
