import JSON
import LLMProtocols

/// Forwards the events of `/v1/messages`.
struct MessagesEventForwarder: EventTranslator {
  private var meter = UsageMeter()
  private(set) var failure: ErrorObject?
  private(set) var isFinished = false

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
      output.append(ServerSentEvent(name: event.name, data: event.data))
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
